using RaftKv.Raft;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>The leader's view of one member at one moment.</summary>
/// <param name="Id">The member's ID.</param>
/// <param name="Kind">The member's role.</param>
internal sealed record MemberHealth(NodeId Id, MemberKind Kind)
{
    public bool IsLeader { get; init; }

    /// <summary>Ticks since the member last responded to this leader.</summary>
    public long UnreachableTicks { get; init; }

    /// <summary>Whether the member has been unreachable for longer than a process pause would explain.</summary>
    public bool IsUnreachable { get; init; }

    /// <summary>Whether the member lacks entries that were committed an election timeout ago.</summary>
    public bool IsBehind { get; init; }

    /// <summary>For how many ticks the member has been behind without interruption. A member whose disk hangs responds, but stays behind.</summary>
    public long BehindTicks { get; init; }

    /// <summary>Whether the member has reported that it is shutting down.</summary>
    public bool IsStopping { get; init; }

    /// <summary>Whether the member is stopping, but still serves requests.</summary>
    public bool IsDraining { get; init; }

    /// <summary>For how many ticks this leader has known that the member is stopping.</summary>
    public long StoppingTicks { get; init; }

    /// <inheritdoc cref="NodeDriverOptions.PodOrdinal"/>
    public int? PodOrdinal { get; init; }

    /// <summary>Whether the member is stopping and has been allowed to exit.</summary>
    public bool MayExit { get; init; }

    /// <summary>
    /// For how many ticks the member has been fit to vote: responding, caught up, with its incarnation recorded, and not stopping. Null if it is not
    /// fit now.
    /// </summary>
    public long? TicksEligibleAsVoter { get; init; }

    /// <summary>Whether the member has been fit to vote for so long that it is unlikely to be in a crash loop.</summary>
    public bool IsStablyEligibleAsVoter { get; init; }

    /// <summary>For how many ticks the member has been fit to vote, including the time under earlier leaders.</summary>
    public long TicksEligibleAcrossTerms { get; init; }

    /// <summary>For how many ticks the member's process has been in contact with a leader, even if it lagged at times.</summary>
    public long LeaderContactTicks { get; init; }

    /// <summary>Whether the member has restarted without a graceful shutdown, and has not been proven since.</summary>
    public bool HasCrashedRecently { get; init; }

    /// <summary>Whether the member's zone has recently lost a vote, because a long-running voter shut down gracefully.</summary>
    public bool IsInZoneWithStoppedVoter { get; init; }

    /// <summary>The member's zone, or null if it has none or has not reported.</summary>
    public string? Zone { get; init; }

    public bool HasVote => Kind is MemberKind.Voter or MemberKind.Witness;

    public bool IsHealthy => !IsUnreachable && !IsBehind && !IsStopping;
}
