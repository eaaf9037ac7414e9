using System.Buffers.Binary;

namespace RaftKv.Storage.Pages;

/// <summary>Encodes the free list as the lengths of alternating runs of used and free pages, and stores it in a chain of pages.</summary>
/// <remarks>
/// A chain page: number (4), kind (1), 3 zero, next page (4), next checksum (4), payload length (4), 4 zero, payload. Chains are written
/// from the last page to the first, because each carries the checksum of the next.
/// </remarks>
internal static class FreeListCodec
{
    public const int HeaderBytes = 24;
    private const byte Kind = (byte)PageKind.FreeList;

    /// <summary>Encodes the run lengths as varints, starting at page 0 with a run of used pages.</summary>
    public static byte[] Encode(PageBitmap freePages)
    {
        var bytes = new List<byte>();
        uint page = 0;
        if (freePages[page])
            AppendVarint(bytes, 0);
        while (page < freePages.PageCount)
        {
            uint endPage = freePages.NextDifferentBit(page);
            AppendVarint(bytes, endPage - page);
            page = endPage;
        }
        return bytes.ToArray();
    }

    /// <summary>Decodes <see cref="Encode"/>; null when the bytes do not describe exactly <paramref name="pageCount"/> pages.</summary>
    public static PageBitmap? TryDecode(ReadOnlySpan<byte> bytes, uint pageCount)
    {
        var freePages = new PageBitmap(pageCount);
        uint page = 0;
        bool isFree = false;
        while (!bytes.IsEmpty)
        {
            if (!TryReadVarint(ref bytes, out uint runLength) || runLength > pageCount - page)
                return null;
            for (uint endPage = page + runLength; page < endPage; page++)
            {
                if (isFree)
                    freePages.Set(page);
            }
            isFree = !isFree;
        }
        return page == pageCount ? freePages : null;
    }

    /// <summary>Reads a checkpoint's free pages. A new file has no free list and no free pages.</summary>
    /// <exception cref="StorageCorruptException">The list is damaged.</exception>
    public static PageBitmap Read(PageFile file, MetaPage meta, List<uint> chainPages)
    {
        if (meta.FreeListHead.IsNone)
            return new PageBitmap(meta.PageCount);
        byte[] encodedList = ReadChain(file, meta.FreeListHead, meta.PageCount, chainPages);
        return TryDecode(encodedList, meta.PageCount)
            ?? throw file.ReportCorruption(meta.FreeListHead.PageNumber, "the free list is inconsistent with the file");
    }

    /// <summary>Writes the chain into <paramref name="chainPages"/>, and returns the pointer to its head, or none if the chain is empty.</summary>
    public static PagePointer WriteChain(PageFile file, ReadOnlySpan<byte> payload, ReadOnlySpan<uint> chainPages)
    {
        int payloadBytesPerPage = file.PageSizeBytes - HeaderBytes;
        Invariant.Check((long)payloadBytesPerPage * chainPages.Length >= payload.Length);
        PagePointer next = PagePointer.None;
        var pageBuffer = new byte[file.PageSizeBytes];
        for (int i = chainPages.Length - 1; i >= 0; i--)
        {
            ReadOnlySpan<byte> pagePayload = payload[Math.Min(payload.Length, i * payloadBytesPerPage)..];
            pagePayload = pagePayload[..Math.Min(pagePayload.Length, payloadBytesPerPage)];
            pageBuffer.AsSpan().Clear();
            BinaryPrimitives.WriteUInt32LittleEndian(pageBuffer, chainPages[i]);
            pageBuffer[4] = Kind;
            BinaryPrimitives.WriteUInt32LittleEndian(pageBuffer.AsSpan(8), next.PageNumber);
            BinaryPrimitives.WriteUInt32LittleEndian(pageBuffer.AsSpan(12), next.Checksum);
            BinaryPrimitives.WriteInt32LittleEndian(pageBuffer.AsSpan(16), pagePayload.Length);
            pagePayload.CopyTo(pageBuffer.AsSpan(HeaderBytes));
            file.Write(chainPages[i], pageBuffer);
            next = new PagePointer(chainPages[i], PageChecksum.Compute(pageBuffer));
        }
        return next;
    }

    /// <summary>Reads a chain back.</summary>
    /// <param name="file">The file.</param>
    /// <param name="head">Pointer to the first page.</param>
    /// <param name="pageCount">Pages in the file; no chain is longer.</param>
    /// <param name="chainPages">Receives the pages of the chain.</param>
    public static byte[] ReadChain(PageFile file, PagePointer head, uint pageCount, List<uint> chainPages)
    {
        var payload = new List<byte>();
        var pageBuffer = new byte[file.PageSizeBytes];
        while (!head.IsNone)
        {
            if (head.PageNumber >= pageCount || chainPages.Count >= pageCount)
                throw file.ReportCorruption(head.PageNumber, "the free list points outside the file");
            file.Read(head.PageNumber, head.Checksum, pageBuffer);
            int length = BinaryPrimitives.ReadInt32LittleEndian(pageBuffer.AsSpan(16));
            if (pageBuffer[4] != Kind || BinaryPrimitives.ReadUInt32LittleEndian(pageBuffer) != head.PageNumber
                || length < 0 || length > pageBuffer.Length - HeaderBytes)
                throw file.ReportCorruption(head.PageNumber, $"page {head.PageNumber} is not a free list page");
            payload.AddRange(pageBuffer.AsSpan(HeaderBytes, length));
            chainPages.Add(head.PageNumber);
            head = new PagePointer(BinaryPrimitives.ReadUInt32LittleEndian(pageBuffer.AsSpan(8)),
                BinaryPrimitives.ReadUInt32LittleEndian(pageBuffer.AsSpan(12)));
        }
        return payload.ToArray();
    }

    private static void AppendVarint(List<byte> bytes, uint number)
    {
        Span<byte> encoded = stackalloc byte[Varints.BytesMax];
        bytes.AddRange(encoded[..Varints.Write(encoded, number)]);
    }

    private static bool TryReadVarint(ref ReadOnlySpan<byte> bytes, out uint number)
    {
        number = 0;
        for (int i = 0; i < bytes.Length && i < 5; i++)
        {
            number |= (uint)(bytes[i] & 0x7F) << (7 * i);
            if (bytes[i] < 0x80)
            {
                bytes = bytes[(i + 1)..];
                return true;
            }
        }
        return false;
    }
}
