namespace RaftKv.Leases;

/// <summary>A lease that was granted or renewed.</summary>
public sealed class LeaseGrant
{
    /// <summary>The lease ID.</summary>
    public required long Id { get; init; }

    /// <summary>How long the lease lasts without another keep-alive, measured from the start of the call.</summary>
    public required TimeSpan TimeToLive { get; init; }
}
