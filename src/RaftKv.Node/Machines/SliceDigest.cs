namespace RaftKv.Node;

/// <summary>The digest of a slice of the state. Equal states must produce equal digests on every member.</summary>
public readonly struct SliceDigest
{
    /// <summary>The maximum size of a digest, in bytes.</summary>
    public const int BytesMax = 64;

    /// <summary>The maximum size of a slice position, in bytes.</summary>
    public const int NextBytesMax = 64 * 1024;

    /// <summary>Creates the digest of a slice.</summary>
    /// <param name="digest">
    /// 1 to <see cref="BytesMax"/> bytes. They must depend only on the slice's content and on <paramref name="next"/>, and not on the layout on disk.
    /// </param>
    /// <param name="next">Where the next slice begins, in up to <see cref="NextBytesMax"/> bytes. Empty after the last slice.</param>
    /// <exception cref="ArgumentException">An argument has an invalid length.</exception>
    public SliceDigest(ReadOnlyMemory<byte> digest, ReadOnlyMemory<byte> next)
    {
        if (digest.Length is < 1 or > BytesMax)
            throw new ArgumentException($"A digest must be 1 to {BytesMax} bytes long, but its length is {digest.Length}.", nameof(digest));
        if (next.Length > NextBytesMax)
            throw new ArgumentException($"A slice position must not exceed {NextBytesMax} bytes, but its length is {next.Length}.", nameof(next));
        (Digest, Next) = (digest, next);
    }

    /// <summary>The digest.</summary>
    public ReadOnlyMemory<byte> Digest { get; }

    /// <summary>Where the next slice begins. Empty after the last slice.</summary>
    public ReadOnlyMemory<byte> Next { get; }

    /// <summary>The pause after this slice, or null for none. Only the leader's takes effect.</summary>
    internal SlicePause? Pause { get; init; }
}
