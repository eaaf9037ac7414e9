namespace RaftKv.Node.Start;

/// <summary>What the layers above the node know against starting without data. A member that has data is never checked.</summary>
/// <remarks>An objection is a clause without a final period, followed by the remedies. Null means that there is none.</remarks>
internal sealed record NewStoreChecks
{
    /// <summary>What precedes an option's name in messages, such as <c>RaftKv:</c>.</summary>
    public string SettingPrefix { get; init; } = "";

    /// <summary>Why the application probably has other replicas, even if its settings name none.</summary>
    public string? ReasonToExpectMembers { get; init; }

    /// <summary>Objects to creating the data directory, because the member's data may be elsewhere.</summary>
    public string? DirectoryObjection { get; init; }

    /// <summary>Objects to bootstrapping, because the cluster seems to have existed before. The member may still join it. This may block.</summary>
    public Func<string?>? FindBootstrapObjection { get; init; }

    /// <summary>Records whether this member becomes the first leader of its cluster.</summary>
    public FirstLeaderMarker? FirstLeader { get; init; }
}
