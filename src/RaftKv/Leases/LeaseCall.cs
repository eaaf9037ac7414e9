namespace RaftKv.Leases;

/// <summary>A request that only the leader can serve: to renew a lease, or to report its remaining time.</summary>
internal abstract class LeaseCall(LeaseRequest request)
{
    public long LeaseId => request.LeaseId;

    public bool IsKeepAlive => request.IsKeepAlive;

    /// <inheritdoc cref="HoldRenewalScope.Keys"/>
    public HeldKeys Keys => request.Keys;

    /// <summary>Whether the caller has stopped waiting.</summary>
    public abstract bool HasCallerStoppedWaiting { get; }

    /// <summary>Receives the response. It is called once for each attempt, with no lock held.</summary>
    public abstract void Complete(in LeaderLeaseResponse response);
}
