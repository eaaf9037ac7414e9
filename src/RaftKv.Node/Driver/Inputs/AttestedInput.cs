using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>The local state machine's digest of the slice that a log entry specifies.</summary>
/// <param name="position">The entry.</param>
/// <param name="from">The start of the slice.</param>
/// <param name="digest">The digest and the start of the next slice, or null if the slice cannot be read.</param>
/// <param name="damage">Why the slice cannot be read, or null if it can.</param>
internal sealed class AttestedInput(LogPosition position, ReadOnlyMemory<byte> from, SliceDigest? digest, string? damage = null) : NodeInput
{
    /// <summary>The entry.</summary>
    public LogPosition Position { get; } = position;

    /// <summary>The start of the slice.</summary>
    public ReadOnlyMemory<byte> From { get; } = from;

    /// <summary>The digest, or empty if the slice cannot be read.</summary>
    public ReadOnlyMemory<byte> Digest { get; } = digest?.Digest ?? default;

    /// <summary>The start of the next slice. Empty at the end of the state, or if this slice cannot be read.</summary>
    public ReadOnlyMemory<byte> Next { get; } = digest?.Next ?? default;

    /// <summary>Why the slice cannot be read, or null if it can.</summary>
    public string? Damage { get; } = damage;

    /// <inheritdoc cref="SliceDigest.Pause"/>
    internal SlicePause? Pause { get; } = digest?.Pause;
}
