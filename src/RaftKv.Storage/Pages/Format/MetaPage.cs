using System.Buffers.Binary;

namespace RaftKv.Storage.Pages;

/// <summary>One of the two meta pages at the start of the file. It records one checkpoint's tree roots, free list and meta fields.</summary>
/// <remarks>
/// Checkpoint n writes slot n mod 2 after all pages that it references are durable. A crash therefore always leaves the other slot intact.
/// </remarks>
internal sealed class MetaPage
{
    /// <summary>Distance between the two metas, so that no sector holds both.</summary>
    public const int MetaPageStrideBytes = 4096;

    /// <summary>Bytes written; one sector.</summary>
    public const int SizeBytes = 512;

    /// <summary>The number of trees that belong to the layer above.</summary>
    public const int UserTreeCount = 8;

    /// <summary>The index of the tree that holds the fragments of the other trees' values.</summary>
    public const int FragmentTreeId = UserTreeCount;

    public const int RootCount = UserTreeCount + 1;
    public const int MetaFieldCount = 16;
    public const int FormatVersionMax = PackedValuesFormatVersion;
    public const int FormatVersionMin = 1;

    /// <summary>The first format version with fragments and compressed values.</summary>
    public const int PackedValuesFormatVersion = 5;

    /// <summary>The default format version, which every release can read.</summary>
    private const int DefaultFormatVersion = 2;

    /// <summary>The mark that is 1 while values from before <see cref="PackedValuesFormatVersion"/> remain to be converted.</summary>
    public const int HasUnpackedValuesFieldIndex = MetaFieldCount - 4;

    /// <summary>The index of the mark in which the layer above requests a later format version. The mark is 0 if none is needed.</summary>
    public const int FormatVersionFieldIndex = MetaFieldCount - 2;

    /// <summary>The mark that counts the pages of overflow runs. Marks without a name here belong to the layer above.</summary>
    public const int OverflowPageCountFieldIndex = MetaFieldCount - 1;

    private const ulong Magic = 0x31_52_54_53_56_4B_46_52;   // "RFKVSTR1" read as little endian
    private const int TreesOffset = 64;
    private const int MetaFieldsOffset = TreesOffset + UserTreeCount * 16;
    private const int FragmentTreeOffset = MetaFieldsOffset + MetaFieldCount * 8;
    private const int ChecksumOffset = SizeBytes - 4;

    public required int PageSizeBytes { get; init; }

    /// <summary>The checkpoint's number, from 1. Of two valid meta pages, the higher number is current.</summary>
    public required long CheckpointSequence { get; init; }

    /// <summary>The newest transaction that the checkpoint includes.</summary>
    public required long TransactionId { get; init; }

    /// <summary>Pages at or beyond this number were never used.</summary>
    public required uint PageCount { get; init; }

    public required PagePointer FreeListHead { get; init; }

    /// <summary>Roots of the trees, with the number of entries in each.</summary>
    public required TreeRoot[] Trees { get; init; }

    /// <summary>Numbers that the layer above stores with each checkpoint.</summary>
    public required long[] MetaFields { get; init; }

    /// <summary>The format version that a file with these meta fields has.</summary>
    public static int FormatVersionOf(long[] metaFields) => (int)Math.Max(DefaultFormatVersion, metaFields[FormatVersionFieldIndex]);

    public void Encode(Span<byte> destination)
    {
        destination = destination[..SizeBytes];
        destination.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(destination, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[8..], (uint)FormatVersionOf(MetaFields));
        BinaryPrimitives.WriteInt32LittleEndian(destination[12..], PageSizeBytes);
        BinaryPrimitives.WriteInt64LittleEndian(destination[16..], CheckpointSequence);
        BinaryPrimitives.WriteInt64LittleEndian(destination[24..], TransactionId);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[32..], PageCount);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[36..], FreeListHead.PageNumber);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[40..], FreeListHead.Checksum);
        for (int i = 0; i < RootCount; i++)
        {
            Span<byte> rootBytes = destination[RootOffset(i)..];
            BinaryPrimitives.WriteUInt32LittleEndian(rootBytes, Trees[i].Root.PageNumber);
            BinaryPrimitives.WriteUInt32LittleEndian(rootBytes[4..], Trees[i].Root.Checksum);
            BinaryPrimitives.WriteInt64LittleEndian(rootBytes[8..], Trees[i].EntryCount);
        }
        for (int i = 0; i < MetaFieldCount; i++)
            BinaryPrimitives.WriteInt64LittleEndian(destination[(MetaFieldsOffset + i * 8)..], MetaFields[i]);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[ChecksumOffset..], PageChecksum.Compute(destination[..ChecksumOffset]));
    }

    /// <summary>Decodes a meta page. Returns null if the bytes are torn, foreign or never written.</summary>
    /// <exception cref="StorageCorruptException">The meta page is intact, but has an unknown format version.</exception>
    public static MetaPage? TryDecode(ReadOnlySpan<byte> source, string fileName, long offset)
    {
        source = source[..SizeBytes];
        if (BinaryPrimitives.ReadUInt64LittleEndian(source) != Magic
            || BinaryPrimitives.ReadUInt32LittleEndian(source[ChecksumOffset..]) != PageChecksum.Compute(source[..ChecksumOffset]))
            return null;
        uint version = BinaryPrimitives.ReadUInt32LittleEndian(source[8..]);
        if (version is < FormatVersionMin or > FormatVersionMax)
        {
            throw new StorageCorruptException(fileName, offset,
                $"the file has format version {version}; this library supports versions {FormatVersionMin} to {FormatVersionMax}");
        }
        var trees = new TreeRoot[RootCount];
        for (int i = 0; i < RootCount; i++)
        {
            ReadOnlySpan<byte> rootBytes = source[RootOffset(i)..];
            trees[i] = new TreeRoot(
                new PagePointer(BinaryPrimitives.ReadUInt32LittleEndian(rootBytes), BinaryPrimitives.ReadUInt32LittleEndian(rootBytes[4..])),
                BinaryPrimitives.ReadInt64LittleEndian(rootBytes[8..]));
        }
        var metaFields = new long[MetaFieldCount];
        for (int i = 0; i < MetaFieldCount; i++)
            metaFields[i] = BinaryPrimitives.ReadInt64LittleEndian(source[(MetaFieldsOffset + i * 8)..]);
        var meta = new MetaPage
        {
            PageSizeBytes = BinaryPrimitives.ReadInt32LittleEndian(source[12..]),
            CheckpointSequence = BinaryPrimitives.ReadInt64LittleEndian(source[16..]),
            TransactionId = BinaryPrimitives.ReadInt64LittleEndian(source[24..]),
            PageCount = BinaryPrimitives.ReadUInt32LittleEndian(source[32..]),
            FreeListHead = new PagePointer(BinaryPrimitives.ReadUInt32LittleEndian(source[36..]),
                BinaryPrimitives.ReadUInt32LittleEndian(source[40..])),
            Trees = trees,
            MetaFields = metaFields,
        };
        return meta.IsValid() ? meta : null;
    }

    private static int RootOffset(int treeId) => treeId == FragmentTreeId ? FragmentTreeOffset : TreesOffset + treeId * 16;

    private bool IsValid()
    {
        bool isValid = PageSizeBytes is >= PageFile.PageSizeMin and <= PageFile.PageSizeMax && int.IsPow2(PageSizeBytes)
            && CheckpointSequence > 0 && TransactionId >= 0 && FreeListHead.PageNumber < PageCount;
        foreach (TreeRoot tree in Trees)
            isValid = isValid && tree.EntryCount >= 0 && tree.Root.PageNumber < PageCount;
        return isValid;
    }
}
