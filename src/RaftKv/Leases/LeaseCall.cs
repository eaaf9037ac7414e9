namespace RaftKv.Leases;

/// <summary>A request that only the leader can serve: to renew a lease, or to report its remaining time.</summary>
internal abstract class LeaseCall(long leaseId, bool isKeepAlive)
{
    public long LeaseId => leaseId;

    public bool IsKeepAlive => isKeepAlive;

    /// <summary>Whether the caller has stopped waiting.</summary>
    public abstract bool HasCallerStoppedWaiting { get; }

    /// <summary>Receives the response. It is called once for each attempt, with no lock held.</summary>
    public abstract void Complete(in LeaderLeaseResponse response);
}
