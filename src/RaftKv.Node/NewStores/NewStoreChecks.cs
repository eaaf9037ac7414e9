namespace RaftKv.Node.Start;

/// <summary>What the layers above the node know against starting without data. A member that has data is never checked.</summary>
/// <remarks>An objection is a clause without a final period, followed by the remedies. Null means that there is none.</remarks>
internal sealed record NewStoreChecks
{
    /// <summary>What precedes an option's name in messages, such as <c>RaftKv:</c>.</summary>
    public string SettingPrefix { get; init; } = "";

    /// <summary>The part of <see cref="FindBootstrapObjection"/> that the settings decide, and that is therefore known without blocking.</summary>
    public string? MissingSettings { get; init; }

    /// <summary>Completes when neither the settings nor the directory refuse the start, or before a step that may wait for another machine.</summary>
    public TaskCompletionSource? DirectoryAccepted { get; init; }

    /// <summary>Which list of members is blank, as from an unset variable.</summary>
    public string? ReasonToExpectMembers { get; init; }

    /// <summary>Objects to creating the data directory, because its setting is blank.</summary>
    public string? DirectoryObjection { get; init; }

    /// <summary>Objects to bootstrapping, because the cluster seems to have existed before. The member may still join it. This may block.</summary>
    public Func<string?>? FindBootstrapObjection { get; init; }

    /// <summary>Whether each member may find another objection, so that a bootstrap also waits for members that are unreachable.</summary>
    public bool DiffersBetweenMembers { get; init; }

    /// <summary>Whether the new cluster restores a backup before it serves. The objections of other listed members then do not count.</summary>
    public bool RestoresBackup { get; init; }

    /// <summary>Records whether this member becomes the first leader of its cluster.</summary>
    public FirstLeaderMarker? FirstLeader { get; init; }
}
