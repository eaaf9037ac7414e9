using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>A key in a line, and the lease that it hangs on.</summary>
internal sealed class Place(IKeyValueStore store, LeasePool leases, HeldLease lease, byte[] key, long revision)
{
    private readonly TaskCompletionSource<bool> _gone = new();
    private Neighbours? _neighbours;
    private int _isLeft;
    private volatile bool _isLost;

    public IKeyValueStore Store => store;

    public HeldLease Lease => lease;

    public ReadOnlyMemory<byte> Key => key;

    /// <summary>The revision at which the key was created; it says who came first.</summary>
    public long Revision => revision;

    /// <summary>Whether it can be relied on right now.</summary>
    public bool IsHeld => !lease.Lost.IsCancellationRequested && lease.Lives;

    /// <summary>Whether it has its turn, and nobody shares it: all who came before have gone.</summary>
    public bool IsAlone { get; set; }

    /// <summary>
    /// Completes once nobody in this process takes care of the key any more: with true when it was deleted and <see cref="IsAlone"/>; else the store
    /// tells when it goes.
    /// </summary>
    public Task<bool> Gone => _gone.Task;

    /// <summary>Holds in a transaction for as long as the key is there.</summary>
    public Compare Guard => Compare.CreateRevision(KeyRange.Single(key)).Equal(revision);

    /// <summary>Holds in a transaction for as long as the key hangs on the lease; without that it is in no line.</summary>
    public Compare LeaseGuard => Compare.Lease(KeyRange.Single(key)).Equal(lease.Id);

    /// <summary>Its turn has come: from now on its holder is told if somebody deletes the key.</summary>
    public void Monitor() => leases.Monitor(lease, key, pair => pair.CreateRevision == revision && pair.Lease == lease.Id, Lose);

    /// <summary>The key was found to be gone, or to be the holder's no more.</summary>
    public void Lose()
    {
        if (Volatile.Read(ref _isLeft) != 0)
            return;
        _isLost = true;
        leases.Abandon(lease);
    }

    /// <summary>Joins the places that others of this process may wait for.</summary>
    public void Join(Neighbours neighbours)
    {
        _neighbours = neighbours;
        neighbours.Add(this);
        // Unless it is just being left: then the deletion is waited for.
        lease.Ended.UnsafeRegister(
            static place =>
            {
                if (Volatile.Read(ref ((Place)place!)._isLeft) == 0)
                    ((Place)place!).Go(isDeleted: false);
            },
            this);
    }

    /// <summary>The key was deleted together with other things, and the lease serves something else.</summary>
    public void GoOn() => Go(isDeleted: true);

    /// <summary>The key was deleted together with other things: only the lease is left to give back.</summary>
    public async ValueTask ForgetAsync()
    {
        if (Interlocked.Exchange(ref _isLeft, 1) != 0)
            return;
        lease.Tell();
        Go(isDeleted: true);
        await leases.GiveBackAsync(lease).InPlace();
    }

    /// <summary>Tells the holder first, then lets the next one in.</summary>
    /// <param name="isAsked">Whether somebody wants to know what became of it; else it may not be true that it was released.</param>
    public async ValueTask<ReleaseOutcome> LeaveAsync(bool isAsked = true)
    {
        if (Interlocked.Exchange(ref _isLeft, 1) != 0)
            return ReleaseOutcome.ReleasedBefore;
        lease.Tell();
        ReleaseOutcome outcome = ReleaseOutcome.Lost;
        try
        {
            // The conditions protect a later hold with the same lease from a delayed deletion, and a record that has replaced the key.
            Transaction leave = Transaction.When(Guard, LeaseGuard).Then(Operation.Delete(KeyRange.Single(key)));
            if (lease.Lives && await (isAsked ? TryLeaveAsync(leave) : LeaveUnaskedAsync(leave)).InPlace())
            {
                Go(isDeleted: true);
                await leases.GiveBackAsync(lease).InPlace();
                return _isLost ? ReleaseOutcome.Lost : ReleaseOutcome.Released;
            }
        }
        catch (Exception failed) when (failed is RaftKvException or ObjectDisposedException)
        {
            outcome = _isLost ? ReleaseOutcome.Lost : ReleaseOutcome.Unknown;
        }
        Go(isDeleted: false);
        await leases.GiveUpAsync(lease).InPlace();
        return outcome;
    }

    private async ValueTask<bool> TryLeaveAsync(Transaction leave) =>
        await store.TryCommitAsync(leave).InPlace() is null or { Succeeded: true };

    // Once the deletion is committed the key is gone for whoever comes next, whether or not it was there: then the lease has ended too, as who takes
    // it from the pool finds out.
    private async ValueTask<bool> LeaveUnaskedAsync(Transaction leave)
    {
        if (store is not KeyValueStore member)
            return await TryLeaveAsync(leave).InPlace();
        try
        {
            await member.CommitAsync(leave).InPlace();
            return true;
        }
        catch (RaftKvException failed) when (failed is { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied })
        {
            return await TryLeaveAsync(leave).InPlace();
        }
    }

    private void Go(bool isDeleted)
    {
        _neighbours?.Remove(this);
        Aside.Complete(store, () => _gone.TrySetResult(isDeleted && IsAlone));
    }
}
