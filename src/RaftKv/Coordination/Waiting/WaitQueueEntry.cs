using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The state of one hold, from the write of its key to its release. The key is a place in a wait queue, or a queue item's claim.</summary>
internal sealed class WaitQueueEntry
{
    private readonly LeasePool _leasePool;
    private readonly LocalWaiterRegistry? _localWaiters;
    private readonly KeyRange _keyRange;
    private readonly TaskCompletionSource _releasedSignal = new();
    private CancellationTokenSource? _holderLostSource;
    private Action<string, HoldEndReason>? _onEnded;
    private string? _holdName;
    private WaitQueueEntry? _nextLocalWaiter;
    private volatile bool _isHandedOver;
    private int _isReleased;
    private volatile bool _isLost;
    private volatile bool _isAcquired;
    private long _acquiredAt;

    /// <summary>Takes over a key that was just written. With a registry, other callers in this process can wait for the entry.</summary>
    public WaitQueueEntry(LeasePool leasePool, HeldLease lease, byte[] key, long createRevision, LocalWaiterRegistry? localWaiters = null)
    {
        _leasePool = leasePool;
        _localWaiters = localWaiters;
        _keyRange = KeyRange.SingleWithoutCopy(key);
        Lease = lease;
        CreateRevision = createRevision;
        localWaiters?.Add(this);
        lease.Hold = this;
        if (EndedToken.IsCancellationRequested)
            OnEnded();
    }

    public IKeyValueStore Store => _leasePool.Store;

    public HeldLease Lease { get; }

    public ReadOnlyMemory<byte> Key => _keyRange.Start;

    /// <summary>The key's create revision, which determines its position in the queue.</summary>
    public long CreateRevision { get; }

    /// <summary>The rule by which the key waits and holds, or null for the claim of a queue's item.</summary>
    public AcquisitionRule? Rule { get; init; }

    /// <summary>Whether the hold can be relied on now.</summary>
    public bool IsHeld => Lease.EndReason is null && Lease.IsSurelyUnexpired;

    /// <summary>Whether the holder was told to stop, but still keeps others out.</summary>
    public bool IsHeldWhileStopping => Lease.EndReason == HoldEndReason.Stopping && Lease.IsSurelyUnexpired && !_isLost;

    /// <summary>Whether the key should exist, because it is neither known to be lost nor being released.</summary>
    public bool IsKeyExpected => !_isLost && Volatile.Read(ref _isReleased) == 0;

    /// <summary>Whether the lease may have run out. Otherwise a hold that has ended was released or deleted on purpose.</summary>
    public bool MayHaveExpired => !Lease.IsSurelyUnexpired;

    /// <summary>Canceled when the hold ends, for waits inside the library. Callbacks run inline.</summary>
    public CancellationToken EndedToken => Lease.InternalLostToken;

    /// <summary>Canceled when the hold ends, for the holder. The token changes immediately, and callbacks run on the thread pool.</summary>
    public CancellationToken HolderLostToken
    {
        get
        {
            // Most holders never ask for the token.
            CancellationTokenSource source = LazyInitializer.EnsureInitialized(ref _holderLostSource, static () => new());
            if (Lease.EndReason is not null)
                CancelHolderToken();
            return source.Token;
        }
    }

    /// <summary>When the hold was acquired, or null while its caller waits.</summary>
    public long? AcquiredAt => _isAcquired ? _acquiredAt : null;

    /// <summary>Whether <see cref="KeyLossMonitor"/> watches the key.</summary>
    public bool IsKeyWatched { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The latest linearizable read with which <see cref="KeyLossMonitor"/> has checked the key after a renewal.</summary>
    public Task? LastOwnershipCheck { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether a transaction of the holder is deleting the key, so that a deletion is not a loss.</summary>
    public bool IsHolderDeletingKey { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether this is an exclusive holder, which means that all older keys are gone.</summary>
    public bool IsExclusiveHolder { get; set; }

    /// <summary>The caller of this process that most recently began to wait for this key, or null.</summary>
    public WaitQueueEntry? NextLocalWaiter => Volatile.Read(ref _nextLocalWaiter);

    /// <summary>Completes when this process stops maintaining the key.</summary>
    public Task ReleasedTask => _releasedSignal.Task;

    /// <summary>A transaction condition that is true while the key exists.</summary>
    public Compare CreateRevisionGuard => Compare.CreateRevision(_keyRange).Equal(CreateRevision);

    /// <summary>A transaction condition that is true while the key is attached to the lease. A detached key is not in the queue.</summary>
    public Compare KeyHasLeaseCondition => Compare.Lease(_keyRange).Equal(Lease.Id);

    /// <summary>Waits until an older entry of this process has left the wait queue, or until the deadline.</summary>
    /// <returns>Whether its release has handed the hold to this entry. Otherwise the caller must read the wait queue.</returns>
    public async ValueTask<bool> WaitForHandoverAsync(WaitQueueEntry predecessor, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        Volatile.Write(ref predecessor._nextLocalWaiter, this);
        try
        {
            await deadline.WaitAsync(token => new ValueTask(predecessor.ReleasedTask.OrCanceled(token)), cancellationToken).InPlace();
            return _isHandedOver;
        }
        finally
        {
            // Otherwise a released handle that the application keeps would keep the chain of all later holders alive.
            Interlocked.CompareExchange(ref predecessor._nextLocalWaiter, null, this);
        }
    }

    /// <summary>Called once the hold is acquired. From then on, the holder is notified if the key is deleted.</summary>
    public void MarkAcquired()
    {
        _acquiredAt = _leasePool.TimeProvider.GetTimestamp();
        _isAcquired = true;
    }

    /// <summary>Called when the key was deleted, or no longer belongs to the holder.</summary>
    public void MarkLost()
    {
        if (Volatile.Read(ref _isReleased) != 0)
            return;
        _isLost = true;
        _leasePool.StopRenewingAndNotify(Lease, HoldEndReason.KeyGone);
    }

    /// <summary>Tells the holder to stop. The key stays, and its lease is renewed, until the release.</summary>
    public void NotifyStopping() => Lease.End(HoldEndReason.Stopping);

    /// <summary>Sets the only callback for the end of the hold. It runs once and inline, after both tokens are canceled.</summary>
    /// <param name="holdName">Passed to the callback, so that many holds can share one delegate.</param>
    /// <param name="onEnded">Receives the name and the first reason. It must not throw.</param>
    public void ObserveEnd(string holdName, Action<string, HoldEndReason> onEnded)
    {
        _holdName = holdName;
        Interlocked.Exchange(ref _onEnded, onEnded);
        if (EndedToken.IsCancellationRequested)
            OnEnded();
    }

    public void CancelHolderToken()
    {
        if (Volatile.Read(ref _holderLostSource) is { } source)
            _ = source.CancelAsync();
    }

    /// <summary>Called at least once after <see cref="EndedToken"/> is canceled.</summary>
    public void OnEnded()
    {
        // If the hold ends without a release, wake the local waiters. During a release, they are woken after the key is deleted.
        if (_localWaiters is not null && Volatile.Read(ref _isReleased) == 0)
            SignalReleased(successor: null);
        Interlocked.Exchange(ref _onEnded, null)?.Invoke(_holdName!, Lease.EndReason!);
    }

    /// <summary>Called when another transaction has deleted the key. Returns the lease to the pool.</summary>
    public void OnKeyDeleted()
    {
        if (Interlocked.Exchange(ref _isReleased, 1) != 0)
            return;
        Lease.End(HoldEndReason.Released);
        SignalReleased(successor: null);
        _leasePool.Return(Lease);
    }

    /// <summary>Notifies the holder, and then deletes the key so that the next waiter proceeds.</summary>
    /// <param name="needsOutcome">Whether the caller needs the outcome. If false, a lost hold may be reported as released.</param>
    /// <param name="commitDeletion">Commits the deletion together with other writes, and returns whether its conditions were true.</param>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<ReleaseOutcome> ReleaseAsync(bool needsOutcome = true, Func<Transaction, ValueTask<bool>>? commitDeletion = null)
    {
        if (Interlocked.Exchange(ref _isReleased, 1) != 0)
            return ReleaseOutcome.ReleasedBefore;
        Lease.End(HoldEndReason.Released);
        ReleaseOutcome outcome = ReleaseOutcome.Lost;
        try
        {
            (bool isDeleted, WaitQueueEntry? successor) =
                Lease.IsSurelyUnexpired ? await DeleteKeyAsync(needsOutcome, commitDeletion).InPlace() : default;
            // A decorator may have routed the releasing caller to another store than the holder's.
            if (!isDeleted && !_isLost && Lease.IsSurelyUnexpired && Lease.TrySwitchToHolderContext())
                (isDeleted, successor) = await DeleteKeyAsync(needsOutcome, commitDeletion).InPlace();
            if (isDeleted)
            {
                SignalReleased(successor);
                _leasePool.Return(Lease);
                return _isLost ? ReleaseOutcome.Lost : ReleaseOutcome.Released;
            }
        }
        catch (Exception)
        {
            // Whatever the store or a decorator threw, the key may still exist. Its lease must be neither renewed nor reused.
            outcome = _isLost ? ReleaseOutcome.Lost : ReleaseOutcome.Unknown;
        }
        SignalReleased(successor: null);
        await _leasePool.DiscardAndRevokeAsync(Lease, [_keyRange]).InPlace();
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
            await Store.TryCommitAsync(
                deleteTransaction.Then(Operation.Nested(Transaction.When(successor.CreateRevisionGuard, successor.KeyHasLeaseCondition)))).InPlace();
        bool isSuccessorKeyIntact = result is { Succeeded: true, Results: [_, TransactionResult { Succeeded: true }] };
        return (result is null or { Succeeded: true }, isSuccessorKeyIntact ? successor : null);
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<bool> TryDeleteAsync(Transaction deleteTransaction) =>
        await Store.TryCommitAsync(deleteTransaction).InPlace() is null or { Succeeded: true };

    // Waits only for the commit, not for the result. The key is then gone for the next waiter, whether or not it still existed. If the key was
    // already gone, the lease has expired too, and the lease's next user detects that.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<bool> DeleteWithoutResultAsync(Transaction deleteTransaction)
    {
        if (StoreContext.Of(Store).Shortcuts is not { } shortcuts)
            return await TryDeleteAsync(deleteTransaction).InPlace();
        try
        {
            await shortcuts.TransactIgnoringResultAsync(deleteTransaction).InPlace();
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
        successor?._isHandedOver = true;
        InlineCompletionRunner.RunAsLibraryThread(Store, _releasedSignal, static signal => signal.TrySetResult());
    }
}
