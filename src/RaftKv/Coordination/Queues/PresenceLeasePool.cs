namespace RaftKv.Coordination;

/// <summary>Gives the presence keys of all queues one lease for each time to live, so that an idle queue costs no keep-alives.</summary>
internal sealed class PresenceLeasePool(LeasePool leasePool)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<TimeSpan, SharedLease> _leases = [];

    /// <summary>Returns the lease. The caller must release it.</summary>
    public async ValueTask<SharedLease> AcquireAsync(TimeSpan timeToLive, bool forceNew)
    {
        SharedLease? shared;
        bool isNew;
        lock (_lock)
        {
            isNew = !_leases.TryGetValue(timeToLive, out shared) || (shared.Granted.Task.IsCompleted && !shared.IsHeld);
            if (isNew)
                _leases[timeToLive] = shared = new SharedLease();
            shared!.UserCount++;
        }
        if (isNew)
        {
            try
            {
                shared.Lease = await leasePool.ReuseOrGrantAsync(timeToLive, forceNew, CancellationToken.None).InPlace();
                shared.Granted.SetResult();
            }
            catch (Exception failure)
            {
                shared.Granted.SetException(failure);
            }
        }
        await shared.Granted.Task.InPlace();
        return shared;
    }

    /// <param name="shared">The lease.</param>
    /// <param name="mayHaveKey">Whether the caller's key may still exist. The lease is then revoked, and the others write their keys again.</param>
    public ValueTask ReleaseAsync(SharedLease shared, bool mayHaveKey)
    {
        bool revokes, isUnused;
        lock (_lock)
        {
            revokes = !shared.IsRevoked && (mayHaveKey || !shared.IsHeld);
            shared.IsRevoked |= revokes;
            isUnused = --shared.UserCount == 0;
            if (isUnused && _leases.GetValueOrDefault(shared.Lease!.TimeToLive) == shared)
                _leases.Remove(shared.Lease.TimeToLive);
        }
        if (isUnused && !shared.IsRevoked)
            leasePool.Return(shared.Lease!);
        return revokes ? leasePool.DiscardAndRevokeAsync(shared.Lease!) : default;
    }

    internal sealed class SharedLease
    {
        public TaskCompletionSource Granted { get; } = new();

        /// <summary>The lease, once it is granted.</summary>
        public HeldLease? Lease { get; set; }

        public int UserCount { get; set; }

        public bool IsRevoked { get; set; }

        public bool IsHeld => !IsRevoked && Lease is { IsSurelyUnexpired: true, InternalLostToken.IsCancellationRequested: false };
    }
}
