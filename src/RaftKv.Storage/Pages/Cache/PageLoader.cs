namespace RaftKv.Storage.Pages;

/// <summary>Reads pages into frames, and verifies each page's checksum, number and structure.</summary>
internal sealed unsafe class PageLoader(
    Lock cacheLock, PageFile file, PageTable table, PageFrameAllocator frameAllocator, PendingChecksumTracker checksums)
{
    /// <summary>Reads a page into a private frame. The reader must be pinned.</summary>
    public byte* Read(PagePointer pointer, ReaderSlot readerSlot)
    {
        while (true)
        {
            uint checksum = checksums.ChecksumOf(pointer);
            if (checksum == 0)
                throw file.ReportCorruption(pointer.PageNumber, $"a pointer leads to page {pointer.PageNumber}, which was never written");
            byte* frame = TryRead(pointer.PageNumber, checksum, readerSlot);
            if (frame != null)
                return frame;
            // A checkpoint may have resealed this spilled page during the read. The page is then cached or has a new checksum, so retry.
            if (!IsCachedOrRewritten(pointer, checksum))
                throw file.ReportChecksumMismatch(pointer.PageNumber);
        }
    }

    private bool IsCachedOrRewritten(PagePointer pointer, uint checksum)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            PageTableEntry* entry = table.Find(pointer.PageNumber);
            return (entry != null && entry->FrameAddress != 0) || checksums.ChecksumOf(pointer) != checksum;
        }
    }

    // Null if the checksum does not match.
    private byte* TryRead(uint page, uint checksum, ReaderSlot readerSlot)
    {
        var frame = (byte*)frameAllocator.Take(readerSlot);
        bool isValid = false;
        try
        {
            var bytes = new Span<byte>(frame, file.PageSizeBytes);
            file.ReadUnchecked(file.OffsetOf(page), bytes);
            if (!PageFile.ChecksumMatches(checksum, bytes))
                return null;
            if (new NodePage(frame).Validate(page, file.PageSizeBytes) is string defect)
                throw file.ReportCorruption(page, defect);
            isValid = true;
            return frame;
        }
        finally
        {
            if (!isValid)
            {
                using (Uninterruptible.Enter(cacheLock))
                    frameAllocator.Free((long)frame);
            }
        }
    }
}
