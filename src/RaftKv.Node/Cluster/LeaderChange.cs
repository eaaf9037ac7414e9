using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>A change of the leader, as one member observed it.</summary>
public sealed class LeaderChange
{
    /// <summary>The new leader, or null while this member knows none.</summary>
    public required NodeId? Leader { get; init; }

    /// <summary>The Raft term of the change. It never decreases.</summary>
    public required Term Term { get; init; }

    /// <summary>Why the previous leader, if there was one, is no longer the leader.</summary>
    public required LeaderChangeReason Reason { get; init; }

    /// <summary>Describes the change, for logs.</summary>
    public override string ToString() =>
        $"{(Leader is { } leader ? $"member {leader} is the leader" : "no leader is known")} (term {Term}, {Reason})";
}
