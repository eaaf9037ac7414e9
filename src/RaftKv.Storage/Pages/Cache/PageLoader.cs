namespace RaftKv.Storage.Pages;

/// <summary>Reads pages into frames, and verifies each page's checksum, number and structure.</summary>
internal sealed unsafe class PageLoader(Lock cacheLock, PageFile file, PageTable table, PageFrameAllocator frames, PendingChecksumTracker checksums)
{
    /// <summary>Reads a page into a private frame. The reader must be pinned.</summary>
    public byte* Read(PagePointer pointer, ReaderSlot reader)
    {
        while (true)
        {
            uint checksum = checksums.ChecksumOf(pointer);
            if (checksum == 0)
                throw file.ReportCorruption(pointer.PageNumber, $"a pointer leads to page {pointer.PageNumber}, which was never written");
            byte* frame = TryRead(pointer.PageNumber, checksum, reader);
            if (frame != null)
                return frame;
            // A checkpoint may have resealed this spilled page during the read. The page is then cached or has a new checksum, so retry.
            if (!WasWrittenSince(pointer, checksum))
                throw file.ReportChecksumMismatch(pointer.PageNumber);
        }
    }

    private bool WasWrittenSince(PagePointer pointer, uint checksum)
    {
        lock (cacheLock)
        {
            PageTableEntry* entry = table.Find(pointer.PageNumber);
            return (entry != null && entry->FrameAddress != 0) || checksums.ChecksumOf(pointer) != checksum;
        }
    }

    // Null if the checksum does not match.
    private byte* TryRead(uint page, uint checksum, ReaderSlot reader)
    {
        var frame = (byte*)frames.Take(reader);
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
                lock (cacheLock)
                    frames.Free((long)frame);
            }
        }
    }
}
