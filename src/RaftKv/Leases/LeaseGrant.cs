namespace RaftKv.Leases;

/// <summary>A lease that was granted or renewed.</summary>
public sealed class LeaseGrant
{
    /// <summary>The lease ID.</summary>
    public required long Id { get; init; }

    /// <summary>How long the lease lasts without another keep-alive, measured from the start of the call.</summary>
    public required TimeSpan TimeToLive { get; init; }

    /// <summary>The store's revision when the lease was granted; 0 for a keep-alive, and if a retry could not learn it.</summary>
    public long Revision { get; init; }
}
