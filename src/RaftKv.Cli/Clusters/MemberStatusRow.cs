using RaftKv.Diagnostics;

namespace RaftKv.Cli.Clusters;

/// <summary>A member's response to a status request.</summary>
/// <param name="Address">The address that the request was sent to.</param>
internal sealed record MemberStatusRow(string Address)
{
    /// <summary>The cluster's entry for the member. Null if the address belongs to no member, or if no member responded.</summary>
    public ListedMember? MembershipEntry { get; init; }

    /// <summary>Why the member did not respond, or null if it did. After a failure, the status properties below are empty.</summary>
    public RaftKvException? QueryFailure { get; init; }

    /// <summary>The member's ID, formatted like <see cref="ListedMember.Name"/>. Empty if it is unknown.</summary>
    public string Id { get => field ?? MembershipEntry?.Name ?? ""; init; }

    /// <summary>The name or ID of the member's cluster.</summary>
    public string ClusterId { get; init; } = "";

    /// <summary>The role in lowercase: leader, follower, candidate, learner, joining or witness.</summary>
    public string Role { get; init; } = "";

    /// <summary>The ID of the leader that the member knows, or null.</summary>
    public string? LeaderId { get; init; }

    public long Term { get; init; }

    public long AppliedIndex { get; init; }

    public long Revision { get; init; }

    public long StoreBytes { get; init; }

    /// <summary>The number of entries by which the member trails the leader. Null if no leader responded.</summary>
    public long? EntriesBehindLeader { get; init; }

    /// <summary>Whether the member is ready: it knows the leader and has caught up.</summary>
    public bool IsReady { get; init; }

    /// <summary>The cluster's fault tolerance according to the leader, or null if it is not reported.</summary>
    public int? FailuresTolerated { get; init; }

    /// <summary>The cluster's current problem and what is being done about it, or null if none is reported.</summary>
    public string? ClusterProblemSummary { get; init; }

    /// <summary>The member's errors, such as active alarms.</summary>
    public IReadOnlyList<string> Errors { get; init; } = [];

    public bool IsLeader => QueryFailure is null && LeaderId == Id;
}
