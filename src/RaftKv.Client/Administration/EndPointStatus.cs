namespace RaftKv.Client.Administration;

/// <summary>What one endpoint says of itself.</summary>
public sealed class EndPointStatus
{
    /// <summary>Its address.</summary>
    public required string EndPoint { get; init; }

    /// <summary>Why it does not answer; null when it does. Then the rest is empty.</summary>
    public RaftKvException? Failure { get; init; }

    /// <summary>The cluster's id.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>The member's id.</summary>
    public ulong MemberId { get; init; }

    /// <summary>The id of the member that leads; 0 for none.</summary>
    public ulong LeaderId { get; init; }

    /// <summary>Whether the member has no vote.</summary>
    public bool IsLearner { get; init; }

    /// <summary>The term that the member is in.</summary>
    public ulong Term { get; init; }

    /// <summary>The last entry of the log that the member has applied.</summary>
    public ulong Applied { get; init; }

    /// <summary>The server's version.</summary>
    public string Version { get; init; } = "";

    /// <summary>The member's newest revision.</summary>
    public long Revision { get; init; }

    /// <summary>The size of the member's store in bytes.</summary>
    public long StoreBytes { get; init; }

    /// <summary>How many of those bytes hold something.</summary>
    public long StoreBytesUsed { get; init; }

    /// <summary>What is wrong with the member in the server's words, such as an alarm.</summary>
    public IReadOnlyList<string> Errors { get; init; } = [];
}
