using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>One member as its leader sees it at one moment.</summary>
/// <param name="Id">Its number.</param>
/// <param name="Kind">What part it plays.</param>
internal sealed record MemberView(NodeId Id, MemberKind Kind)
{
    public bool IsLeader { get; init; }

    /// <summary>Ticks since its last answer to this leader.</summary>
    public long SilentTicks { get; init; }

    /// <summary>Whether it has been silent for longer than a pause explains.</summary>
    public bool IsAbsent { get; init; }

    /// <summary>Whether it lacks what was committed an election timeout ago.</summary>
    public bool IsBehind { get; init; }

    /// <summary>For how many ticks it has been behind without interruption. A member whose disk hangs responds, but stays behind.</summary>
    public long BehindTicks { get; init; }

    /// <summary>Whether it has said that it stops.</summary>
    public bool IsStopping { get; init; }

    /// <summary>Whether it is stopping, but still serves requests.</summary>
    public bool IsDraining { get; init; }

    /// <summary>For how many ticks this leader has known that it is stopping.</summary>
    public long StoppingTicks { get; init; }

    /// <inheritdoc cref="NodeDriverOptions.Ordinal"/>
    public int? Ordinal { get; init; }

    /// <summary>Whether it stops and was told that it need not wait any longer.</summary>
    public bool IsReleased { get; init; }

    /// <summary>For how many ticks it has been fit to vote: there, caught up, on record and not stopping. Null when it is not now.</summary>
    public long? FitTicks { get; init; }

    /// <summary>Whether it has been fit for so long that it is unlikely to be in a crash loop.</summary>
    public bool IsProven { get; init; }

    /// <summary>Its zone; null when it has none, or has not said.</summary>
    public string? Zone { get; init; }

    public bool Votes => Kind is MemberKind.Voter or MemberKind.Witness;

    public bool IsHealthy => !IsAbsent && !IsBehind && !IsStopping;
}
