namespace RaftKv.Coordination;

/// <summary>Gives the presence keys of all queues one lease for each time to live, so that an idle queue costs no keep-alives.</summary>
internal sealed class PresenceLeasePool(LeasePool leasePool)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<TimeSpan, SharedLease> _leases = [];

    /// <summary>Returns the lease for a key in the given folder. The caller must release it.</summary>
    public async ValueTask<SharedLease> AcquireAsync(QueueKeyLayout.KeyFolder folder, TimeSpan timeToLive, bool forceNew)
    {
        SharedLease? shared;
        bool isNew;
        lock (_lock)
        {
            isNew = !_leases.TryGetValue(timeToLive, out shared) || (shared.Granted.Task.IsCompleted && !shared.IsHeld);
            if (isNew)
                _leases[timeToLive] = shared = new SharedLease();
            shared!.UserFolders.Add(folder);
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
    /// <param name="folder">The folder for which it was acquired.</param>
    /// <param name="mayHaveKey">Whether the caller's key may still exist. The lease is then revoked, and the others write their keys again.</param>
    public ValueTask ReleaseAsync(SharedLease shared, QueueKeyLayout.KeyFolder folder, bool mayHaveKey)
    {
        KeyRange[]? keysToRevoke = null;
        bool isUnused;
        lock (_lock)
        {
            if (!shared.IsRevoked && (mayHaveKey || !shared.IsHeld))
                keysToRevoke = [.. shared.UserFolders.Select(static userFolder => userFolder.AllKeys)];
            shared.IsRevoked |= keysToRevoke is not null;
            shared.UserFolders.Remove(folder);
            isUnused = shared.UserFolders.Count == 0;
            if (isUnused && _leases.GetValueOrDefault(shared.Lease!.TimeToLive) == shared)
                _leases.Remove(shared.Lease.TimeToLive);
        }
        if (isUnused && !shared.IsRevoked)
            leasePool.Return(shared.Lease!);
        return keysToRevoke is null ? default : leasePool.DiscardAndRevokeAsync(shared.Lease!, keysToRevoke);
    }

    internal sealed class SharedLease
    {
        public TaskCompletionSource Granted { get; } = new();

        /// <summary>The lease, once it is granted.</summary>
        public HeldLease? Lease { get; set; }

        /// <summary>For each user, the folder of its key.</summary>
        public List<QueueKeyLayout.KeyFolder> UserFolders { get; } = [];

        public bool IsRevoked { get; set; }

        public bool IsHeld => !IsRevoked && Lease is { IsSurelyUnexpired: true, InternalLostToken.IsCancellationRequested: false };
    }
}
