namespace RaftKv.Client.Administration;

/// <summary>The status of one endpoint.</summary>
public sealed class EndPointStatus
{
    /// <summary>The endpoint's address.</summary>
    public required string EndPoint { get; init; }

    /// <summary>Why the endpoint did not respond, or null if it did. If it is set, the member's status is empty.</summary>
    public RaftKvException? Failure { get; init; }

    /// <summary>The cluster's ID.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>The member's ID.</summary>
    public ulong MemberId { get; init; }

    /// <summary>The leader's ID, or 0 if the member knows of no leader.</summary>
    public ulong LeaderId { get; init; }

    /// <summary>Whether the member is a learner, which does not vote.</summary>
    public bool IsLearner { get; init; }

    /// <summary>The member's current Raft term.</summary>
    public ulong Term { get; init; }

    /// <summary>The index of the last log entry that the member has applied.</summary>
    public ulong Applied { get; init; }

    /// <summary>The server's version.</summary>
    public string Version { get; init; } = "";

    /// <summary>The member's latest revision.</summary>
    public long Revision { get; init; }

    /// <summary>The size of the member's store in bytes.</summary>
    public long StoreBytes { get; init; }

    /// <summary>The number of bytes of the store that are in use.</summary>
    public long StoreBytesUsed { get; init; }

    /// <summary>The errors that the member reports, such as active alarms.</summary>
    public IReadOnlyList<string> Errors { get; init; } = [];
}
