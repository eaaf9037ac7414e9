using K4os.Compression.LZ4;

namespace RaftKv.Storage.Wal;

/// <summary>The standard LZ4 block format, which is compatible with other LZ4 implementations.</summary>
/// <remarks>
/// It uses K4os.Compression.LZ4, and never accesses memory outside the given spans. A damaged block can still decompress to wrong data of the right
/// length, so store a checksum with it.
/// </remarks>
public sealed class Lz4BlockCodec : IBlockCodec
{
    // The encoding of an empty block: one token without literals or a match. The LZ4 library neither writes nor reads it.
    private const byte EmptyBlockToken = 0;

    private Lz4BlockCodec()
    {
    }

    /// <summary>The codec; it has no settings.</summary>
    public static Lz4BlockCodec Instance { get; } = new();

    /// <inheritdoc/>
    public int Compress(ReadOnlySpan<byte> source, Span<byte> destination)
    {
        if (destination.IsEmpty)
            return 0;
        if (!source.IsEmpty)
            return Math.Max(0, LZ4Codec.Encode(source, destination));
        destination[0] = EmptyBlockToken;
        return 1;
    }

    /// <inheritdoc/>
    public bool TryDecompress(ReadOnlySpan<byte> source, Span<byte> destination)
    {
        if (source.IsEmpty || destination.IsEmpty)
            return destination.IsEmpty && source is [EmptyBlockToken];
        return LZ4Codec.Decode(source, destination) == destination.Length;
    }
}
