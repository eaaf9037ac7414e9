using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Mvcc;

/// <summary>Verifies and decompresses the blocks of a <see cref="CompressedBlockWriter"/>, from bytes that arrive in pieces of any size.</summary>
/// <remarks>
/// Its buffers grow with the bytes that have arrived, and beyond that by at most <see cref="CompressedBlockWriter.CompressionInputBytesMax"/>.
/// </remarks>
/// <param name="offset">Where the first block begins in its stream.</param>
internal sealed class CompressedBlockReader(long offset)
{
    // The largest value, with room for the entries that share its block.
    private const int UncompressedBytesMax = (1 << 30) + (1 << 20);

    private readonly ArrayBufferWriter<byte> _receivedBytes = new();
    private byte[] _uncompressedBuffer = [];

    /// <summary>Where the next block begins in the stream.</summary>
    public long NextBlockOffset { get; private set; } = offset;

    /// <summary>Whether a block has begun and is not complete.</summary>
    public bool HasPartialBlock => _receivedBytes.WrittenCount > 0;

    /// <summary>Whether the bytes begin with an intact header of a block at the given offset.</summary>
    public static bool StartsWithValidHeader(ReadOnlySpan<byte> bytes, long offset) =>
        BinaryPrimitives.ReadUInt32LittleEndian(bytes[12..]) == CompressedBlockWriter.HeaderChecksum(bytes, offset);

    /// <summary>Consumes bytes up to the end of a block. Returns false if they end before the block does.</summary>
    /// <param name="bytes">The next bytes of the stream. The call advances them.</param>
    /// <param name="uncompressed">The block's data, valid until the next call.</param>
    /// <exception cref="InvalidDataException">The block at <see cref="NextBlockOffset"/> is damaged.</exception>
    public bool TryReadBlock(ref ReadOnlySpan<byte> bytes, out ReadOnlyMemory<byte> uncompressed)
    {
        uncompressed = default;
        if (!TryFillBufferTo(ref bytes, CompressedBlockWriter.HeaderBytes))
            return false;
        ReadOnlySpan<byte> header = _receivedBytes.WrittenSpan;
        int storedLength = BinaryPrimitives.ReadInt32LittleEndian(header);
        int uncompressedLength = BinaryPrimitives.ReadInt32LittleEndian(header[4..]);
        uint checksum = BinaryPrimitives.ReadUInt32LittleEndian(header[8..]);
        if (!StartsWithValidHeader(header, NextBlockOffset))
            throw new InvalidDataException("the checksum of a block header does not match");
        bool isCompressed = storedLength < uncompressedLength;
        if (storedLength <= 0 || storedLength > uncompressedLength
            || uncompressedLength > (isCompressed ? CompressedBlockWriter.CompressionInputBytesMax : UncompressedBytesMax))
            throw new InvalidDataException($"a block of {storedLength} bytes claims to hold {uncompressedLength} bytes");
        if (!TryFillBufferTo(ref bytes, CompressedBlockWriter.HeaderBytes + storedLength))
            return false;
        ReadOnlyMemory<byte> storedBytes = _receivedBytes.WrittenMemory[CompressedBlockWriter.HeaderBytes..];
        if (Crc32C.Compute(storedBytes.Span) != checksum)
            throw new InvalidDataException("the checksum of a block does not match");
        if (isCompressed && !Lz4BlockCodec.Instance.TryDecompress(
            storedBytes.Span, ScratchBuffer.EnsureCapacity(ref _uncompressedBuffer, uncompressedLength).AsSpan(0, uncompressedLength)))
            throw new InvalidDataException("a block cannot be decompressed");
        uncompressed = isCompressed ? _uncompressedBuffer.AsMemory(0, uncompressedLength) : storedBytes;
        NextBlockOffset += _receivedBytes.WrittenCount;
        _receivedBytes.ResetWrittenCount();
        return true;
    }

    private bool TryFillBufferTo(ref ReadOnlySpan<byte> bytes, int length)
    {
        int count = Math.Clamp(length - _receivedBytes.WrittenCount, 0, bytes.Length);
        if (count > 0)
            bytes[..count].CopyTo(_receivedBytes.GetSpan(count));
        _receivedBytes.Advance(count);
        bytes = bytes[count..];
        return _receivedBytes.WrittenCount >= length;
    }
}
