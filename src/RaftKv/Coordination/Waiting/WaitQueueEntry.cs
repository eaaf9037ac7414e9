using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>A holder's or waiter's key in a wait queue, and the lease that the key is attached to.</summary>
internal sealed class WaitQueueEntry(IKeyValueStore store, LeasePool leasePool, HeldLease lease, byte[] key, long createRevision)
{
    private readonly TaskCompletionSource<WaitQueueEntry?> _releasedSignal = new();
    private readonly KeyRange _keyRange = KeyRange.SingleWithoutCopy(key);
    private LocalWaiterRegistry? _localWaiters;
    private int _isReleased;
    private volatile bool _isLost;

    public IKeyValueStore Store => store;

    public HeldLease Lease => lease;

    public ReadOnlyMemory<byte> Key => _keyRange.Start;

    /// <summary>The key's create revision, which determines its position in the queue.</summary>
    public long CreateRevision => createRevision;

    /// <summary>Whether the hold can be relied on now.</summary>
    public bool IsHeld => !lease.HolderLostToken.IsCancellationRequested && lease.IsSurelyUnexpired;

    /// <summary>Whether this is an exclusive holder, which means that all older keys are gone.</summary>
    public bool IsExclusiveHolder { get; set; }

    /// <summary>The caller of this process that most recently began to wait for this key, or null.</summary>
    public WaitQueueEntry? NextLocalWaiter { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Completes when this process stops maintaining the key. The result is the waiter that may proceed at once, if there is one. All other waiters
    /// must read the store.
    /// </summary>
    public Task<WaitQueueEntry?> ReleasedTask => _releasedSignal.Task;

    /// <summary>A transaction condition that is true while the key exists.</summary>
    public Compare CreateRevisionGuard => Compare.CreateRevision(_keyRange).Equal(createRevision);

    /// <summary>A transaction condition that is true while the key is attached to the lease. A detached key is not in the queue.</summary>
    public Compare KeyHasLeaseCondition => Compare.Lease(_keyRange).Equal(lease.Id);

    /// <summary>Called once the hold is acquired. From then on, the holder is notified if the key is deleted.</summary>
    public void StartKeyLossMonitor() =>
        leasePool.MonitorKey(lease, Key, pair => pair.CreateRevision == createRevision && pair.Lease == lease.Id, MarkLost);

    /// <summary>Called when the key was deleted, or no longer belongs to the holder.</summary>
    public void MarkLost()
    {
        if (Volatile.Read(ref _isReleased) != 0)
            return;
        _isLost = true;
        leasePool.StopRenewingAndNotify(lease, HoldEndReason.KeyGone);
    }

    /// <summary>Registers the entry, so that other callers in this process can wait for it.</summary>
    public void RegisterAsLocalWaiter(LocalWaiterRegistry localWaiters)
    {
        _localWaiters = localWaiters;
        localWaiters.Add(this);
        // If the hold ends without a release, wake the local waiters. During a release, they are woken after the key is deleted.
        lease.InternalLostToken.UnsafeRegister(
            static entry =>
            {
                if (Volatile.Read(ref ((WaitQueueEntry)entry!)._isReleased) == 0)
                    ((WaitQueueEntry)entry!).SignalReleased(successor: null);
            },
            this);
    }

    /// <summary>Called when another transaction has deleted the key. Returns the lease to the pool.</summary>
    public async ValueTask OnKeyDeletedAsync()
    {
        if (Interlocked.Exchange(ref _isReleased, 1) != 0)
            return;
        lease.CancelLostTokens(HoldEndReason.Released);
        SignalReleased(successor: null);
        await leasePool.ReturnAsync(lease).InPlace();
    }

    /// <summary>Notifies the holder, and then deletes the key so that the next waiter proceeds.</summary>
    /// <param name="needsOutcome">Whether the caller needs the outcome. If false, a lost hold may be reported as released.</param>
    /// <param name="commitDeletion">Commits the deletion together with other writes, and returns whether its conditions were true.</param>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<ReleaseOutcome> ReleaseAsync(bool needsOutcome = true, Func<Transaction, ValueTask<bool>>? commitDeletion = null)
    {
        if (Interlocked.Exchange(ref _isReleased, 1) != 0)
            return ReleaseOutcome.ReleasedBefore;
        lease.CancelLostTokens(HoldEndReason.Released);
        ReleaseOutcome outcome = ReleaseOutcome.Lost;
        try
        {
            (bool isDeleted, WaitQueueEntry? successor) =
                lease.IsSurelyUnexpired ? await DeleteKeyAsync(needsOutcome, commitDeletion).InPlace() : default;
            // A decorator may have routed the releasing caller to another store than the holder's.
            if (!isDeleted && !_isLost && lease.IsSurelyUnexpired && lease.TrySwitchToHolderContext())
                (isDeleted, successor) = await DeleteKeyAsync(needsOutcome, commitDeletion).InPlace();
            if (isDeleted)
            {
                SignalReleased(successor);
                await leasePool.ReturnAsync(lease).InPlace();
                return _isLost ? ReleaseOutcome.Lost : ReleaseOutcome.Released;
            }
        }
        catch (Exception)
        {
            // Whatever the store or a decorator threw, the key may still exist. Its lease must be neither renewed nor reused.
            outcome = _isLost ? ReleaseOutcome.Lost : ReleaseOutcome.Unknown;
        }
        SignalReleased(successor: null);
        await leasePool.DiscardAndRevokeAsync(lease).InPlace();
        return outcome;
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(bool IsDeleted, WaitQueueEntry? Next)> DeleteKeyAsync(
        bool needsOutcome, Func<Transaction, ValueTask<bool>>? commitDeletion)
    {
        // The conditions keep a delayed deletion from removing a later hold's key with the same lease, or application data under this key.
        Transaction deleteTransaction = new([CreateRevisionGuard, KeyHasLeaseCondition], [Operation.Delete(_keyRange)], failure: []);
        if (commitDeletion is not null)
            return (await commitDeletion(deleteTransaction).InPlace(), null);
        if (!IsExclusiveHolder || NextLocalWaiter is not { } successor)
            return (await (needsOutcome ? TryDeleteAsync(deleteTransaction) : DeleteWithoutResultAsync(deleteTransaction)).InPlace(), null);

        // An exclusive holder has no older keys, so its successor acquires the hold, unless the successor has lost its own key. Checking that in the
        // same transaction saves a read. See HandoverTests.
        TransactionResult? result =
            await store.TryCommitAsync(
                deleteTransaction.Then(Operation.Nested(Transaction.When(successor.CreateRevisionGuard, successor.KeyHasLeaseCondition)))).InPlace();
        bool isSuccessorKeyIntact = result is { Succeeded: true, Results: [_, TransactionResult { Succeeded: true }] };
        return (result is null or { Succeeded: true }, isSuccessorKeyIntact ? successor : null);
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<bool> TryDeleteAsync(Transaction deleteTransaction) =>
        await store.TryCommitAsync(deleteTransaction).InPlace() is null or { Succeeded: true };

    // Waits only for the commit, not for the result. The key is then gone for the next waiter, whether or not it still existed. If the key was
    // already gone, the lease has expired too, and the lease's next user detects that.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<bool> DeleteWithoutResultAsync(Transaction deleteTransaction)
    {
        // This shortcut is not part of IKeyValueStore, so it would bypass a decorator.
        if (store is not KeyValueStore embeddedStore)
            return await TryDeleteAsync(deleteTransaction).InPlace();
        try
        {
            await embeddedStore.TransactIgnoringResultAsync(deleteTransaction).InPlace();
            return true;
        }
        catch (RaftKvException failure) when (failure is { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied })
        {
            return await TryDeleteAsync(deleteTransaction).InPlace();
        }
    }

    private void SignalReleased(WaitQueueEntry? successor)
    {
        _localWaiters?.Remove(this);
        InlineCompletionRunner.RunAsLibraryThread(store, (Signal: _releasedSignal, successor), static end => end.Signal.TrySetResult(end.successor));
    }
}
