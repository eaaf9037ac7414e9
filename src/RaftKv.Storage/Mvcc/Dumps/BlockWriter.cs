using System.Buffers.Binary;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Mvcc;

/// <summary>Compresses data into self-contained blocks with checksums (docs/format.md). <see cref="BlockReader"/> reads them.</summary>
internal sealed class BlockWriter
{
    /// <summary>The stored length, the plain length, the checksum of the stored bytes, and the checksum of these three.</summary>
    public const int HeaderBytes = 16;

    /// <summary>The amount of data to collect for one block. LZ4 looks back 64 KiB, so much larger blocks compress no better.</summary>
    public const int TargetPlainBytes = 256 << 10;

    /// <summary>A larger block is stored uncompressed, so that a small forged block cannot make a reader allocate more than this.</summary>
    public const int CompressedBytesMax = 16 << 20;

    // Data that shrinks by less than this fraction is not worth decompressing.
    private const int SavingDivisor = 16;

    private const int Probes = 4;
    private const int ProbeBytes = 4 << 10;

    private byte[] _block = [];

    /// <summary>The checksum of a header. It includes the block's offset, which detects blocks that are missing, repeated or reordered.</summary>
    public static uint HeaderChecksum(ReadOnlySpan<byte> header, long offset) => Crc32C.Compute((uint)(offset ^ (offset >> 32)), header[..12]);

    /// <summary>Returns the block, which is valid until the next call.</summary>
    /// <param name="plain">The data. It must not be empty.</param>
    /// <param name="offset">Where the block will begin in its stream.</param>
    public ReadOnlyMemory<byte> Write(ReadOnlySpan<byte> plain, long offset)
    {
        Span<byte> block = Scratch.Reserve(ref _block, HeaderBytes + plain.Length);
        Span<byte> stored = block.Slice(HeaderBytes, plain.Length);
        int compressed = plain.Length <= CompressedBytesMax && MayShrink(plain, stored) ? Compress(plain, stored) : 0;
        if (compressed > 0)
            stored = stored[..compressed];
        else
            plain.CopyTo(stored);
        BinaryPrimitives.WriteInt32LittleEndian(block, stored.Length);
        BinaryPrimitives.WriteInt32LittleEndian(block[4..], plain.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(block[8..], Crc32C.Compute(stored));
        BinaryPrimitives.WriteUInt32LittleEndian(block[12..], HeaderChecksum(block, offset));
        return _block.AsMemory(0, HeaderBytes + stored.Length);
    }

    private static int Compress(ReadOnlySpan<byte> plain, Span<byte> destination) =>
        Lz4BlockCodec.Instance.Compress(plain, destination[..(plain.Length - 1 - plain.Length / SavingDivisor)]);

    // Tries a few parts of a large block first. Keys between random values keep LZ4 from skipping ahead, so a futile attempt is slow.
    private static bool MayShrink(ReadOnlySpan<byte> plain, Span<byte> scratch)
    {
        bool mayShrink = plain.Length < TargetPlainBytes;
        for (int i = 0; i < Probes && !mayShrink; i++)
            mayShrink = Compress(plain.Slice(i * (plain.Length - ProbeBytes) / (Probes - 1), ProbeBytes), scratch) > 0;
        return mayShrink;
    }
}
