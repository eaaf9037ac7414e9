namespace RaftKv.Leases;

/// <summary>The state of a lease.</summary>
public sealed class LeaseStatus
{
    /// <summary>The lease ID.</summary>
    public required long Id { get; init; }

    /// <summary>The time to live that the lease was granted with.</summary>
    public required TimeSpan TimeToLive { get; init; }

    /// <summary>The time until the lease expires, unless it is renewed. Zero if it is about to expire.</summary>
    public required TimeSpan Remaining { get; init; }

    /// <summary>The attached keys in key order, if they were requested. Otherwise empty.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Keys { get; init; } = [];
}
