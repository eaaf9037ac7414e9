using System.Globalization;
using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>
/// The wait queue of one name: the keys <c>name/lease</c>, with the lease ID in lower-case hexadecimal, ordered by create revision. etcd's
/// <c>concurrency</c> package uses the same layout, so its clients share the queue.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="leasePool">The leases of this process.</param>
/// <param name="localWaiters">The wait queue keys of this process.</param>
/// <param name="waiterLimiter">Limits the waiters of this process.</param>
/// <param name="name">The primitive's name.</param>
internal sealed class DistributedWaitQueue(
    IKeyValueStore store, LeasePool leasePool, LocalWaiterRegistry localWaiters, WaiterConcurrencyLimiter waiterLimiter, string name)
{
    // For fewer slots, listing the holders costs less than a second read.
    private const int CountedSlotsMin = 32;

    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };

    private enum WaitResult
    {
        Acquired,

        TimedOut,

        /// <summary>The key or its lease was lost, for example during a process pause. The caller must enter the queue again.</summary>
        Lost,
    }

    public string Name => name;

    public WaitQueueReader Reader { get; } = new(store, name);

    /// <summary>Waits for a lock or a semaphore slot, whose rule determines the value of its key.</summary>
    public ValueTask<(WaitQueueEntry? WaitEntry, bool IsBlockedLocally)> WaitToAcquireAsync(
        AcquisitionRule rule, TimeSpan timeToLive, TimeSpan timeout, CancellationToken cancellationToken) =>
        WaitToAcquireAsync(rule, rule.WaiterKeyValue, timeToLive, new WaitDeadline(leasePool.TimeProvider, timeout), cancellationToken);

    /// <summary>Waits in the queue until the rule lets the caller proceed, or until the timeout. A failed wait leaves no key behind.</summary>
    /// <returns>The caller's entry, or null after the timeout; and whether a caller of this process was blocking it then.</returns>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<(WaitQueueEntry? WaitEntry, bool IsBlockedLocally)> WaitToAcquireAsync(
        AcquisitionRule rule, ReadOnlyMemory<byte> value, TimeSpan timeToLive, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        // Callers that never wait have a separate queue of permits, so that waiters for the same name cannot block them.
        using WaiterPermit permit =
            await waiterLimiter.EnqueueAsync(rule == AcquisitionRule.Unlimited ? name + "/" : name, rule, cancellationToken).InPlace();
        if (!await permit.WaitAsync(deadline, cancellationToken).InPlace())
            return (null, true);
        try
        {
            for (bool forceNewLease = false; ; forceNewLease = true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                HeldLease lease = await leasePool.ReuseOrGrantAsync(timeToLive, forceNewLease, cancellationToken).InPlace();
                bool isHeld = false;
                try
                {
                    (WaitResult result, KeyValue? blocker) =
                        await EnterAndWaitAsync(lease, new AcquisitionRequest(rule, value, deadline, permit), cancellationToken).InPlace();
                    if (result == WaitResult.TimedOut)
                        return (null, localWaiters.Find(blocker!) is not null);
                    if (result == WaitResult.Acquired && lease.Hold is { IsHeld: true } entry)
                    {
                        isHeld = true;
                        entry.IsExclusiveHolder = rule == AcquisitionRule.Exclusive;
                        return (entry, false);
                    }
                }
                finally
                {
                    // Revoking the lease also removes a key whose write has an unknown outcome.
                    if (!isHeld)
                        await leasePool.DiscardAndRevokeAsync(lease, [KeyRange.SingleWithoutCopy(KeyOf(lease, rule))]).InPlace();
                }
            }
        }
        catch (RaftKvException outage) when (outage.Error is RaftKvError.NoLeader or RaftKvError.Timeout)
        {
            permit.FailQueuedCallers(outage);
            throw;
        }
    }

    private byte[] KeyOf(HeldLease lease, AcquisitionRule rule) =>
        KeyRange.ToUtf8(string.Create(CultureInfo.InvariantCulture, $"{name}/{rule.LeaseIdPrefix}{lease.Id:x}"));

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(WaitResult Result, KeyValue? Blocker)> EnterAndWaitAsync(
        HeldLease lease, AcquisitionRequest request, CancellationToken callerToken)
    {
        using CancellationTokenSource? linkedSource =
            callerToken.CanBeCanceled ? CancellationTokenSource.CreateLinkedTokenSource(callerToken, lease.InternalLostToken) : null;
        CancellationToken token = linkedSource?.Token ?? lease.InternalLostToken;
        byte[] key = KeyOf(lease, request.Rule);
        // The transaction also counts the queue, so a caller that need not wait reads no keys. If the key already exists, it comes from a delayed
        // write by the lease's previous user.
        Transaction enterTransaction = new(
            [Compare.CreateRevision(KeyRange.SingleWithoutCopy(key)).Equal(0)],
            [Operation.Put(key, request.Value, new PutOptions { Lease = lease.Id }), Operation.Range(Reader.Keys, CountOnlyOptions)],
            failure: []);
        try
        {
            if (await store.TryCommitAsync(enterTransaction, token).InPlace() is not { Succeeded: true } result)
                return (WaitResult.Lost, null);
            WaitQueueEntry entry = new(leasePool, lease, key, result.Revision, localWaiters) { Rule = request.Rule };
            long queueLength = ((RangeResult)result.Results[1]).Count;
            request.Permit.MarkKeyWritten(entry.CreateRevision, freeSlots: request.Rule.HolderLimit - queueLength ?? 0);
            return request.Rule.AdmitsImmediately(queueLength)
                ? (WaitResult.Acquired, null)
                : await WaitForPredecessorsAsync(entry, request, queueLength, token).InPlace();
        }
        catch (RaftKvException leaseExpiredError) when (leaseExpiredError.Error == RaftKvError.LeaseNotFound)
        {
            // The lease expired unnoticed, in the pool or during a process pause.
            return (WaitResult.Lost, null);
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            callerToken.ThrowIfCancellationRequested();
            return (WaitResult.Lost, null);
        }
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(WaitResult Result, KeyValue? Blocker)> WaitForPredecessorsAsync(
        WaitQueueEntry entry, AcquisitionRequest request, long queueLength, CancellationToken cancellationToken)
    {
        (AcquisitionRule rule, _, WaitDeadline deadline, WaiterPermit permit) = request;
        long revisionMin = entry.CreateRevision;
        // A count reads the later waiters instead of the holders, so it pays only if they are fewer.
        int slots = rule.HolderLimit ?? 0;
        int countedKeysMax = (int)Math.Min(int.MaxValue, 2L * slots);
        bool countsHolders = slots >= CountedSlotsMin && queueLength <= countedKeysMax;
        while (true)
        {
            // A caller that counts reads only the key before its own, as for a lock.
            AcquisitionRule readRule = countsHolders ? AcquisitionRule.Exclusive : rule;
            // Older keys can be deleted but never added. A stale read is therefore safe, provided that it includes the caller's own key.
            (List<KeyValue>? predecessors, long revision) = await Reader.ReadPredecessorsAsync(
                readRule, entry, allowsStaleRead: true, cancellationToken).InPlace();
            if (revision < revisionMin)
                (predecessors, revision) = await Reader.ReadPredecessorsAsync(readRule, entry, allowsStaleRead: false, cancellationToken).InPlace();
            if (predecessors is null)
                return (WaitResult.Lost, null);
            AcquisitionRule.AwaitedKeyChange? awaitedChange;
            // The wait begins at the revision of the first read, so it does not miss a change between the two reads.
            if (!countsHolders || predecessors.Count == 0)
                awaitedChange = rule.FindChangeToAwait(Reader.Keys, predecessors);
            else if (await Reader.CountPredecessorsAsync(entry, permit.Queue, revision, countedKeysMax, cancellationToken).InPlace() is { } count)
                awaitedChange = AcquisitionRule.FindSlotChangeToAwait(Reader.Keys, predecessors, count, slots);
            else
            {
                countsHolders = false;
                continue;
            }
            if (awaitedChange is null)
            {
                bool isEntryIntact = !rule.MustSignalSuccessor || await SignalSuccessorAsync(entry, cancellationToken).InPlace();
                return (isEntryIntact ? WaitResult.Acquired : WaitResult.Lost, null);
            }
            permit.MarkBlocked();
            if (deadline.IsExpired)
                return (WaitResult.TimedOut, awaitedChange.Blocker);
            if (awaitedChange.IsSingleKeyDeletion && localWaiters.Find(awaitedChange.Blocker) is { } predecessor)
            {
                if (await entry.WaitForHandoverAsync(predecessor, deadline, cancellationToken).InPlace())
                    return (WaitResult.Acquired, null);
                revisionMin = revision;
            }
            else
            {
                await deadline.WaitForChangeAsync(store, awaitedChange.Keys, revision, awaitedChange.OnlyDeletes, cancellationToken).InPlace();
                // The next read must be newer than the last, or it lacks the change. A caching proxy would repeat the last one forever.
                revisionMin = deadline.IsExpired ? revision : revision + 1;
            }
        }
    }

    private async ValueTask<bool> SignalSuccessorAsync(WaitQueueEntry entry, CancellationToken cancellationToken)
    {
        PutOptions keepValueOptions = new() { Lease = entry.Lease.Id, KeepsValue = true };
        Transaction signalTransaction = Transaction.When(entry.CreateRevisionGuard, entry.KeyHasLeaseCondition).Then(
            Operation.Put(entry.Key, default, keepValueOptions));
        return await store.TryCommitAsync(signalTransaction, cancellationToken).InPlace() is null or { Succeeded: true };
    }

    private readonly record struct AcquisitionRequest(
        AcquisitionRule Rule, ReadOnlyMemory<byte> Value, WaitDeadline WaitDeadline, WaiterPermit Permit);
}
