using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Mvcc;

/// <summary>Verifies and decompresses the blocks of a <see cref="BlockWriter"/>, from bytes that arrive in pieces of any size.</summary>
/// <remarks>Its buffers grow with the bytes that have arrived, and beyond that by at most <see cref="BlockWriter.CompressedBytesMax"/>.</remarks>
/// <param name="offset">Where the first block begins in its stream.</param>
internal sealed class BlockReader(long offset)
{
    // The largest value, with room for the entries that share its block.
    private const int PlainBytesMax = (1 << 30) + (1 << 20);

    private readonly ArrayBufferWriter<byte> _arrived = new();
    private byte[] _plain = [];

    /// <summary>Where the next block begins in the stream.</summary>
    public long Offset { get; private set; } = offset;

    /// <summary>Whether a block has begun and is not complete.</summary>
    public bool IsInBlock => _arrived.WrittenCount > 0;

    /// <summary>Whether the bytes begin with an intact header of a block at the given offset.</summary>
    public static bool IsHeader(ReadOnlySpan<byte> bytes, long offset) =>
        BinaryPrimitives.ReadUInt32LittleEndian(bytes[12..]) == BlockWriter.HeaderChecksum(bytes, offset);

    /// <summary>Consumes bytes up to the end of a block. Returns false if they end before the block does.</summary>
    /// <param name="bytes">The next bytes of the stream. The call advances them.</param>
    /// <param name="plain">The block's data, valid until the next call.</param>
    /// <exception cref="InvalidDataException">The block at <see cref="Offset"/> is damaged.</exception>
    public bool TryRead(ref ReadOnlySpan<byte> bytes, out ReadOnlyMemory<byte> plain)
    {
        plain = default;
        if (!Collect(ref bytes, BlockWriter.HeaderBytes))
            return false;
        ReadOnlySpan<byte> header = _arrived.WrittenSpan;
        int storedLength = BinaryPrimitives.ReadInt32LittleEndian(header);
        int plainLength = BinaryPrimitives.ReadInt32LittleEndian(header[4..]);
        uint checksum = BinaryPrimitives.ReadUInt32LittleEndian(header[8..]);
        if (!IsHeader(header, Offset))
            throw new InvalidDataException("the checksum of a block header does not match");
        bool isCompressed = storedLength < plainLength;
        if (storedLength <= 0 || storedLength > plainLength || plainLength > (isCompressed ? BlockWriter.CompressedBytesMax : PlainBytesMax))
            throw new InvalidDataException($"a block of {storedLength} bytes claims to hold {plainLength} bytes");
        if (!Collect(ref bytes, BlockWriter.HeaderBytes + storedLength))
            return false;
        ReadOnlyMemory<byte> stored = _arrived.WrittenMemory[BlockWriter.HeaderBytes..];
        if (Crc32C.Compute(stored.Span) != checksum)
            throw new InvalidDataException("the checksum of a block does not match");
        if (isCompressed && !Lz4BlockCodec.Instance.TryDecompress(stored.Span, Scratch.Reserve(ref _plain, plainLength).AsSpan(0, plainLength)))
            throw new InvalidDataException("a block cannot be decompressed");
        plain = isCompressed ? _plain.AsMemory(0, plainLength) : stored;
        Offset += _arrived.WrittenCount;
        _arrived.ResetWrittenCount();
        return true;
    }

    private bool Collect(ref ReadOnlySpan<byte> bytes, int length)
    {
        int count = Math.Clamp(length - _arrived.WrittenCount, 0, bytes.Length);
        if (count > 0)
            bytes[..count].CopyTo(_arrived.GetSpan(count));
        _arrived.Advance(count);
        bytes = bytes[count..];
        return _arrived.WrittenCount >= length;
    }
}
