using System.Buffers.Binary;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Mvcc;

/// <summary>The first block of a dump: the store's page size and meta fields.</summary>
internal sealed class DumpHeader(int pageSizeBytes, long[] metaFields)
{
    // The last mark counts the pages of the source's file.
    private const int MetaFieldCount = MetaPage.OverflowPageCountFieldIndex;
    private const int SizeBytes = sizeof(int) + MetaFieldCount * sizeof(long);

    /// <summary>The bytes that precede the header. A store's file begins with zeros or with <c>RFKVSTR1</c>.</summary>
    public static ReadOnlySpan<byte> Magic => "RFKVDMP1"u8;

    public int PageSizeBytes => pageSizeBytes;

    public ReadOnlySpan<long> MetaFields => metaFields.AsSpan(0, MetaFieldCount);

    public byte[] Encode()
    {
        byte[] bytes = new byte[SizeBytes];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, pageSizeBytes);
        for (int i = 0; i < MetaFieldCount; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(sizeof(int) + i * sizeof(long)), metaFields[i]);
        return bytes;
    }

    /// <summary>Reads an export only as far as its header. Returns null if the export is not a dump.</summary>
    /// <exception cref="InvalidDataException">The header is damaged or incomplete.</exception>
    public static DumpHeader? TryReadFromExport(IEnumerable<ReadOnlyMemory<byte>> exportChunks)
    {
        CompressedBlockReader blockReader = new(Magic.Length);
        int matchedMagicBytes = 0;
        foreach (ReadOnlyMemory<byte> chunk in exportChunks)
        {
            int count = Math.Min(Magic.Length - matchedMagicBytes, chunk.Length);
            if (!chunk.Span.StartsWith(Magic.Slice(matchedMagicBytes, count)))
                return null;
            matchedMagicBytes += count;
            ReadOnlySpan<byte> remainingBytes = chunk.Span[count..];
            if (blockReader.TryReadBlock(ref remainingBytes, out ReadOnlyMemory<byte> block))
                return Decode(block.Span);
        }
        throw new InvalidDataException("it ends before its first block");
    }

    /// <exception cref="InvalidDataException">The header is invalid, or describes a store of an unknown format.</exception>
    public static DumpHeader Decode(ReadOnlySpan<byte> bytes)
    {
        int pageSize = bytes.Length == SizeBytes ? BinaryPrimitives.ReadInt32LittleEndian(bytes) : 0;
        if (pageSize is < PageFile.PageSizeMin or > PageFile.PageSizeMax || !int.IsPow2(pageSize))
            throw new InvalidDataException("the first block does not describe a store");
        long[] metaFields = new long[MetaFieldCount];
        for (int i = 0; i < MetaFieldCount; i++)
            metaFields[i] = BinaryPrimitives.ReadInt64LittleEndian(bytes[(sizeof(int) + i * sizeof(long))..]);
        if (metaFields[MetaPage.FormatVersionFieldIndex] is (< 0 or > MetaPage.FormatVersionMax) and var version)
            throw new InvalidDataException(
                $"the store has format version {version}; this library supports versions up to {MetaPage.FormatVersionMax}");
        return new DumpHeader(pageSize, metaFields);
    }
}
