using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>The 64-byte header of every record. See docs/format.md for the layout.</summary>
/// <remarks>
/// The header's checksum is salted with the segment's seed and the record's offset, so stale or misplaced bytes never validate. It covers the
/// previous record's checksum, which detects missing and reordered records. It also covers the payload's checksum, so a record with a damaged payload
/// can still be identified.
/// </remarks>
internal readonly record struct WalRecordHeader
{
    public const int SizeBytes = 64;
    public const int AlignmentBytes = 8;

    /// <summary>Payloads are bounded so that sizes with padding stay in an int.</summary>
    public const int PayloadBytesMax = 1 << 30;

    private const int ChecksumBytes = 4;
    private const int PreviousChecksumOffset = 4;
    private const int PayloadLengthOffset = 8;
    private const int PayloadChecksumOffset = 12;
    private const int TypeOffset = 16;
    private const int FlagsOffset = 17;
    private const int KindOffset = 18;
    private const int ZeroByteOffset = 19;
    private const int OffsetInWriteFieldOffset = 20;
    private const int UncompressedLengthOffset = 24;
    private const int EntryWriteCountOffset = 28;
    private const int StateWriteCountOffset = 32;
    private const int ReservedOffset = 36;
    private const int GroupIdOffset = 40;
    private const int IndexOffset = 48;
    private const int TagOffset = 56;

    // Masks for the eight bytes that start at the type field. MustBeZeroBitsMask has the bits that are always zero. TypeBitsMask has the type bits,
    // which are never all zero.
    private static readonly ulong MustBeZeroBitsMask = MemoryMarshal.Read<ulong>([0xF0, 0xFC, 0, 0xFF, 0, 0, 0, 0x80]);
    private static readonly ulong TypeBitsMask = MemoryMarshal.Read<ulong>([0x0F, 0, 0, 0, 0, 0, 0, 0]);

    public uint HeaderChecksum { get; init; }

    /// <summary>The header checksum of the record before; the segment's seed for the first.</summary>
    public uint PreviousHeaderChecksum { get; init; }

    /// <summary>Payload bytes as stored, without padding.</summary>
    public int PayloadLength { get; init; }

    /// <summary>CRC-32C of the stored payload with its padding.</summary>
    public uint PayloadChecksum { get; init; }

    public WalRecordType Type { get; init; }

    public WalRecordFlags Flags { get; init; }

    public byte Kind { get; init; }

    /// <summary>The record's offset from the start of the write that contained it.</summary>
    public int OffsetInWrite { get; init; }

    /// <summary>Payload bytes before compression.</summary>
    public int UncompressedLength { get; init; }

    /// <summary>The total number of entries written for the group, including this record, modulo 2^32.</summary>
    public uint EntryWriteCount { get; init; }

    /// <summary>The total number of states written for the group, including this record, modulo 2^32.</summary>
    public uint StateWriteCount { get; init; }

    public long GroupId { get; init; }

    public long Index { get; init; }

    public long Tag { get; init; }

    /// <summary>Bytes of the whole record: header, payload, padding.</summary>
    public int RecordSize => RecordBytesForPayload(PayloadLength);

    public bool EndsBatch => (Flags & WalRecordFlags.EndOfBatch) != 0;

    public static int RecordBytesForPayload(int payloadBytes) =>
        SizeBytes + ((payloadBytes + AlignmentBytes - 1) & -AlignmentBytes);

    /// <summary>Reads a header's length field without validating it.</summary>
    public static int ReadPayloadLength(ReadOnlySpan<byte> header) => BinaryPrimitives.ReadInt32LittleEndian(header[PayloadLengthOffset..]);

    /// <summary>The salt of a header's checksum.</summary>
    public static uint ChecksumSalt(uint seed, long offset) => seed ^ (uint)(offset / AlignmentBytes);

    /// <summary>Writes every field but the checksum, which <see cref="WriteChecksum"/> adds.</summary>
    public void WriteWithoutChecksum(Span<byte> header)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(header[PreviousChecksumOffset..], PreviousHeaderChecksum);
        BinaryPrimitives.WriteInt32LittleEndian(header[PayloadLengthOffset..], PayloadLength);
        BinaryPrimitives.WriteUInt32LittleEndian(header[PayloadChecksumOffset..], PayloadChecksum);
        header[TypeOffset] = (byte)Type;
        header[FlagsOffset] = (byte)Flags;
        header[KindOffset] = Kind;
        header[ZeroByteOffset] = 0;
        BinaryPrimitives.WriteInt32LittleEndian(header[OffsetInWriteFieldOffset..], OffsetInWrite);
        BinaryPrimitives.WriteInt32LittleEndian(header[UncompressedLengthOffset..], UncompressedLength);
        BinaryPrimitives.WriteUInt32LittleEndian(header[EntryWriteCountOffset..], EntryWriteCount);
        BinaryPrimitives.WriteUInt32LittleEndian(header[StateWriteCountOffset..], StateWriteCount);
        BinaryPrimitives.WriteInt32LittleEndian(header[ReservedOffset..], 0);
        BinaryPrimitives.WriteInt64LittleEndian(header[GroupIdOffset..], GroupId);
        BinaryPrimitives.WriteInt64LittleEndian(header[IndexOffset..], Index);
        BinaryPrimitives.WriteInt64LittleEndian(header[TagOffset..], Tag);
    }

    /// <summary>Computes and writes the checksum; returns it, as the next record's <see cref="PreviousHeaderChecksum"/>.</summary>
    public static uint WriteChecksum(Span<byte> header, uint seed, long offset)
    {
        uint checksum = Crc32C.Compute(ChecksumSalt(seed, offset), header[ChecksumBytes..SizeBytes]);
        BinaryPrimitives.WriteUInt32LittleEndian(header, checksum);
        return checksum;
    }

    /// <summary>Reads the fields without checking the checksum; for bytes this process wrote.</summary>
    public static WalRecordHeader DecodeUnchecked(ReadOnlySpan<byte> header) => new()
    {
        HeaderChecksum = BinaryPrimitives.ReadUInt32LittleEndian(header),
        PreviousHeaderChecksum = BinaryPrimitives.ReadUInt32LittleEndian(header[PreviousChecksumOffset..]),
        PayloadLength = BinaryPrimitives.ReadInt32LittleEndian(header[PayloadLengthOffset..]),
        PayloadChecksum = BinaryPrimitives.ReadUInt32LittleEndian(header[PayloadChecksumOffset..]),
        Type = (WalRecordType)header[TypeOffset],
        Flags = (WalRecordFlags)header[FlagsOffset],
        Kind = header[KindOffset],
        OffsetInWrite = BinaryPrimitives.ReadInt32LittleEndian(header[OffsetInWriteFieldOffset..]),
        UncompressedLength = BinaryPrimitives.ReadInt32LittleEndian(header[UncompressedLengthOffset..]),
        EntryWriteCount = BinaryPrimitives.ReadUInt32LittleEndian(header[EntryWriteCountOffset..]),
        StateWriteCount = BinaryPrimitives.ReadUInt32LittleEndian(header[StateWriteCountOffset..]),
        GroupId = BinaryPrimitives.ReadInt64LittleEndian(header[GroupIdOffset..]),
        Index = BinaryPrimitives.ReadInt64LittleEndian(header[IndexOffset..]),
        Tag = BinaryPrimitives.ReadInt64LittleEndian(header[TagOffset..]),
    };

    /// <summary>
    /// Returns the first offset, a multiple of <see cref="AlignmentBytes"/>, at which the type and flag fields look like a header. If there is none,
    /// returns the first offset that has no room for a whole header.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static int FindPossibleHeader(ReadOnlySpan<byte> bytes)
    {
        ulong zeroBits = MustBeZeroBitsMask;
        ulong typeBits = TypeBitsMask;
        int offset = 0;
        for (; offset + TypeOffset + Vector256<byte>.Count <= bytes.Length; offset += Vector256<byte>.Count)
        {
            Vector256<ulong> fields = Vector256.Create(bytes.Slice(offset + TypeOffset, Vector256<byte>.Count)).AsUInt64();
            Vector256<ulong> hasZeroBitsClear = Vector256.Equals(fields & Vector256.Create(zeroBits), Vector256<ulong>.Zero);
            Vector256<ulong> hasNoType = Vector256.Equals(fields & Vector256.Create(typeBits), Vector256<ulong>.Zero);
            if (Vector256.AndNot(hasZeroBitsClear, hasNoType) != Vector256<ulong>.Zero)
                break;
        }

        for (; offset + SizeBytes <= bytes.Length; offset += AlignmentBytes)
        {
            ulong fields = MemoryMarshal.Read<ulong>(bytes[(offset + TypeOffset)..]);
            if ((fields & zeroBits) == 0 && (fields & typeBits) != 0)
                break;
        }

        return offset;
    }

    /// <summary>Reads a header from untrusted bytes. Returns false unless it is valid for this segment and offset.</summary>
    /// <param name="header">At least <see cref="SizeBytes"/> bytes.</param>
    /// <param name="seed">The segment's seed.</param>
    /// <param name="offset">The header's offset in the segment.</param>
    /// <param name="result">The fields, within their ranges.</param>
    public static bool TryDecode(ReadOnlySpan<byte> header, uint seed, long offset, out WalRecordHeader result)
    {
        result = default;
        if (header[TypeOffset] is 0 or > (byte)WalRecordType.Repair || header[FlagsOffset] > 3 || header[ZeroByteOffset] != 0)
            return false;
        if (BinaryPrimitives.ReadUInt32LittleEndian(header) != Crc32C.Compute(ChecksumSalt(seed, offset), header[ChecksumBytes..SizeBytes]))
            return false;
        WalRecordHeader parsedHeader = DecodeUnchecked(header);
        bool isValid = parsedHeader.PayloadLength is >= 0 and <= PayloadBytesMax && parsedHeader.UncompressedLength is >= 0 and <= PayloadBytesMax
            && parsedHeader.OffsetInWrite >= 0 && parsedHeader.OffsetInWrite <= offset - WalSegmentHeader.HeaderAreaBytes && parsedHeader.Index >= 0
            && parsedHeader.GroupId >= 0;
        if (isValid)
            result = parsedHeader;
        return isValid;
    }
}
