namespace RaftKv.Raft;

/// <summary>One entry of the replicated log. Immutable: the core, the disk and the wire share one instance.</summary>
/// <param name="position">Term and index.</param>
/// <param name="kind">What the payload means.</param>
/// <param name="payload">The payload, which must not be modified afterwards.</param>
public sealed class Entry(LogPosition position, EntryKind kind, ReadOnlyMemory<byte> payload)
{
    /// <summary>The bytes that size limits add to each entry's payload.</summary>
    public const int OverheadBytes = 32;

    /// <summary>Term and index.</summary>
    public LogPosition Position { get; } = position;

    /// <summary>The entry's index in the log.</summary>
    public LogIndex Index => Position.Index;

    /// <summary>The term of the leader that created the entry.</summary>
    public Term Term => Position.Term;

    /// <summary>What the payload means.</summary>
    public EntryKind Kind { get; } = kind;

    /// <summary>The proposal's bytes; empty for a no-op.</summary>
    public ReadOnlyMemory<byte> Payload { get; } = payload;

    /// <summary>The size that counts toward limits: the payload plus <see cref="OverheadBytes"/>.</summary>
    public int SizeBytes => Payload.Length + OverheadBytes;
}
