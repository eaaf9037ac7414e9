using System.Buffers.Binary;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>The constants and the page header of bbolt's format. Numbers are little-endian.</summary>
internal static class BoltFormat
{
    public const int PageHeaderBytes = 16;
    public const int ElementHeaderBytes = 16;
    public const int MetaRecordBytes = 64;
    public const int BucketHeaderBytes = 16;

    public const ushort BranchPageFlag = 1;
    public const ushort LeafPageFlag = 2;
    public const ushort MetaPageFlag = 4;
    public const uint BucketElementFlag = 1;

    public const uint Magic = 0xED0CDAED;
    public const uint Version = 2;

    public static void WriteHeader(Span<byte> page, long pageNumber, ushort kind, int elementCount, int overflowPageCount)
    {
        BinaryPrimitives.WriteInt64LittleEndian(page, pageNumber);
        BinaryPrimitives.WriteUInt16LittleEndian(page[8..], kind);
        BinaryPrimitives.WriteUInt16LittleEndian(page[10..], (ushort)elementCount);
        BinaryPrimitives.WriteInt32LittleEndian(page[12..], overflowPageCount);
    }

    /// <summary>Computes the FNV-1a checksum of a meta record, excluding the checksum field.</summary>
    public static ulong Checksum(ReadOnlySpan<byte> meta)
    {
        ulong hash = 0xCBF29CE484222325;
        foreach (byte nextByte in meta[..(MetaRecordBytes - sizeof(ulong))])
            hash = (hash ^ nextByte) * 0x100000001B3;
        return hash;
    }
}
