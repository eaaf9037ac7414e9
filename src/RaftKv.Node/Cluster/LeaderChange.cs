using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Who leads from now on, as one member learned it, and why it is another one or nobody.</summary>
public sealed class LeaderChange
{
    /// <summary>The leader; null while this member knows none.</summary>
    public required NodeId? Leader { get; init; }

    /// <summary>The protocol's term in which it was learned; it never goes down.</summary>
    public required Term Term { get; init; }

    /// <summary>Why the leader before, if there was one, leads no more.</summary>
    public required LeaderChangeReason Reason { get; init; }

    /// <summary>The change in words, for logs.</summary>
    public override string ToString() => $"{(Leader is { } leader ? $"member {leader} leads" : "no leader is known")} (term {Term}, {Reason})";
}
