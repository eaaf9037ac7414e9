namespace RaftKv.Storage.Wal;

/// <summary>Compresses blocks of bytes. The caller stores each block's length. An implementation must be stateless and thread-safe.</summary>
public interface IBlockCodec
{
    /// <summary>Compresses a block.</summary>
    /// <param name="source">The block.</param>
    /// <param name="destination">Receives the compressed bytes. Its length is the largest result that is useful.</param>
    /// <returns>The compressed length, or 0 if the result does not fit.</returns>
    int Compress(ReadOnlySpan<byte> source, Span<byte> destination);

    /// <summary>Decompresses a block from untrusted input.</summary>
    /// <param name="source">The compressed bytes, all of them.</param>
    /// <param name="destination">Receives the block. It must have the block's original length.</param>
    /// <returns>Whether the source was one complete block of that length. If not, the content of the destination is undefined.</returns>
    bool TryDecompress(ReadOnlySpan<byte> source, Span<byte> destination);
}
