using K4os.Compression.LZ4;

namespace RaftKv.Storage.Wal;

/// <summary>The LZ4 block format: any LZ4 decoder reads what this writes, and the other way round.</summary>
/// <remarks>
/// K4os.Compression.LZ4 does the work. It never reads or writes outside of the spans it is given, whatever the source holds. A damaged block may
/// still be restored to something else of the right length: that is for the checksums of whoever keeps it.
/// </remarks>
public sealed class Lz4BlockCodec : IBlockCodec
{
    // A block of no bytes: one token without literals and without a match. The library neither writes nor reads it.
    private const byte NothingFollows = 0;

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
        destination[0] = NothingFollows;
        return 1;
    }

    /// <inheritdoc/>
    public bool TryDecompress(ReadOnlySpan<byte> source, Span<byte> destination)
    {
        if (source.IsEmpty || destination.IsEmpty)
            return destination.IsEmpty && source is [NothingFollows];
        return LZ4Codec.Decode(source, destination) == destination.Length;
    }
}
