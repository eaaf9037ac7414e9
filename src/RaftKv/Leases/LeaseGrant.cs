namespace RaftKv.Leases;

/// <summary>A lease that was granted or kept alive.</summary>
public sealed class LeaseGrant
{
    /// <summary>Its id.</summary>
    public required long Id { get; init; }

    /// <summary>How long it lives from when the call was made, unless it is kept alive.</summary>
    public required TimeSpan TimeToLive { get; init; }

    /// <summary>The store's revision when the lease was granted; 0 for a keep-alive, and if a retry could not learn it.</summary>
    public long Revision { get; init; }
}
