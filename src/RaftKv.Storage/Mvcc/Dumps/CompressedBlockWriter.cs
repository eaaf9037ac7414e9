using System.Buffers.Binary;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Mvcc;

/// <summary>Compresses data into self-contained blocks with checksums (docs/format.md). <see cref="CompressedBlockReader"/> reads them.</summary>
internal sealed class CompressedBlockWriter
{
    /// <summary>The stored length, the plain length, the checksum of the stored bytes, and the checksum of these three.</summary>
    public const int HeaderBytes = 16;

    /// <summary>The amount of data to collect for one block. LZ4 looks back 64 KiB, so much larger blocks compress no better.</summary>
    public const int TargetUncompressedBytes = 256 << 10;

    /// <summary>A larger block is stored uncompressed, so that a small forged block cannot make a reader allocate more than this.</summary>
    public const int CompressionInputBytesMax = 16 << 20;

    // Data that shrinks by less than this fraction is not worth decompressing.
    private const int RequiredSavingsDivisor = 16;

    private const int CompressibilitySampleCount = 4;
    private const int CompressibilitySampleBytes = 4 << 10;

    private byte[] _block = [];

    /// <summary>The checksum of a header. It includes the block's offset, which detects blocks that are missing, repeated or reordered.</summary>
    public static uint HeaderChecksum(ReadOnlySpan<byte> header, long offset) => Crc32C.Compute((uint)(offset ^ (offset >> 32)), header[..12]);

    /// <summary>Returns the block, which is valid until the next call.</summary>
    /// <param name="uncompressed">The data. It must not be empty.</param>
    /// <param name="offset">Where the block will begin in its stream.</param>
    public ReadOnlyMemory<byte> EncodeBlock(ReadOnlySpan<byte> uncompressed, long offset)
    {
        Span<byte> block = ScratchBuffer.EnsureCapacity(ref _block, HeaderBytes + uncompressed.Length);
        Span<byte> storedBytes = block.Slice(HeaderBytes, uncompressed.Length);
        int compressedLength = uncompressed.Length <= CompressionInputBytesMax && LooksCompressible(uncompressed, storedBytes)
            ? Compress(uncompressed, storedBytes)
            : 0;
        if (compressedLength > 0)
            storedBytes = storedBytes[..compressedLength];
        else
            uncompressed.CopyTo(storedBytes);
        BinaryPrimitives.WriteInt32LittleEndian(block, storedBytes.Length);
        BinaryPrimitives.WriteInt32LittleEndian(block[4..], uncompressed.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(block[8..], Crc32C.Compute(storedBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(block[12..], HeaderChecksum(block, offset));
        return _block.AsMemory(0, HeaderBytes + storedBytes.Length);
    }

    private static int Compress(ReadOnlySpan<byte> uncompressed, Span<byte> destination) =>
        Lz4BlockCodec.Instance.Compress(uncompressed, destination[..(uncompressed.Length - 1 - uncompressed.Length / RequiredSavingsDivisor)]);

    // Tries a few parts of a large block first. Keys between random values keep LZ4 from skipping ahead, so a futile attempt is slow.
    private static bool LooksCompressible(ReadOnlySpan<byte> uncompressed, Span<byte> scratch)
    {
        bool looksCompressible = uncompressed.Length < TargetUncompressedBytes;
        for (int i = 0; i < CompressibilitySampleCount && !looksCompressible; i++)
            looksCompressible = Compress(
                uncompressed.Slice(
                    i * (uncompressed.Length - CompressibilitySampleBytes) / (CompressibilitySampleCount - 1), CompressibilitySampleBytes),
                scratch) > 0;
        return looksCompressible;
    }
}
