using RaftKv.Diagnostics;

namespace RaftKv.Cli.Clusters;

/// <summary>What a member answered when it was asked how it is.</summary>
/// <param name="Address">Where it was asked.</param>
internal sealed record MemberView(string Address)
{
    /// <summary>What the cluster has on record of it; null for an address that is no member's, or when nobody answered.</summary>
    public ListedMember? Info { get; init; }

    /// <summary>Why it did not answer; null when it did. Then all that follows is empty.</summary>
    public RaftKvException? Failure { get; init; }

    /// <summary>Its id, in the form of <see cref="ListedMember.Name"/>; empty when that is not known.</summary>
    public string Id { get => field ?? Info?.Name ?? ""; init; }

    /// <summary>The name or the id of its cluster.</summary>
    public string Cluster { get; init; } = "";

    /// <summary>Leader, follower, candidate, learner, joining or witness, in small letters.</summary>
    public string Role { get; init; } = "";

    /// <summary>The id of the leader that it knows; null for none.</summary>
    public string? Leader { get; init; }

    public long Term { get; init; }

    public long Applied { get; init; }

    public long Revision { get; init; }

    public long StoreBytes { get; init; }

    /// <summary>How many entries it lacks of the leader's; null when no leader answered.</summary>
    public long? Lag { get; init; }

    /// <summary>Whether it follows a leader, has caught up and is counted.</summary>
    public bool IsReady { get; init; }

    /// <summary>How many more voters may fail by the leader's word; null where that is not told.</summary>
    public int? FailuresTolerated { get; init; }

    /// <summary>What is amiss in the cluster and what is being done about it; null when nothing is told.</summary>
    public string? Activity { get; init; }

    /// <summary>What is wrong with it, such as an alarm.</summary>
    public IReadOnlyList<string> Errors { get; init; } = [];

    public bool Leads => Failure is null && Leader == Id;
}
