using System.Diagnostics.CodeAnalysis;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>This process's participants of one barrier that may share requests.</summary>
/// <remarks>
/// Unlike the waiters of a lock, all participants need a key at once. So that a burst does not slow down other callers, they share their reads,
/// their watch and their leases, and only a few of their writes are in flight at a time.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
internal sealed class LocalBarrierParticipants
{
    /// <summary>How many participants of a burst share a lease.</summary>
    public const int KeysPerLease = 64;

    // How long a participant leaves the opening to a later one, which may have crashed or given up.
    private static readonly TimeSpan LaterParticipantWaitMax = TimeSpan.FromSeconds(1);

    private readonly IKeyValueStore _store;
    private readonly TimeProvider _timeProvider;
    private readonly LeasePool _leasePool;
    private readonly WaiterConcurrencyLimiter _waiterLimiter;
    private readonly string _name;
    private readonly BarrierMonitor _monitor;
    private readonly WaitDeadline _noDeadline;
    private readonly CancellationTokenSource _closeSource = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<TimeSpan, BarrierLease> _newestLeaseByTtl = [];

    public LocalBarrierParticipants(
        IKeyValueStore store, TimeProvider timeProvider, LeasePool leasePool, WaiterConcurrencyLimiter waiterLimiter, DistributedWaitQueue waitQueue,
        string name,
        int groupSize)
    {
        (_store, _timeProvider, _leasePool, _waiterLimiter, _name) = (store, timeProvider, leasePool, waiterLimiter, name);
        _monitor = new BarrierMonitor(store, name, waitQueue, groupSize, _closeSource.Token);
        _noDeadline = new WaitDeadline(timeProvider, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The number of calls in progress. <see cref="Barriers"/> changes it under its lock.</summary>
    public int ActiveCallCount { get; set; }

    public void Close() => InlineCompletionRunner.RunAsLibraryThread(_store, _closeSource.Cancel);

    /// <summary>Arrives, waits and leaves.</summary>
    /// <returns>False if the lease was lost before the barrier opened, for example during a process pause. The caller arrives again.</returns>
    public async ValueTask<bool> TryPassAsync(TimeSpan timeToLive, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ParticipantRegistration? registration = await ArriveAsync(timeToLive, cancellationToken).InPlace();
        if (registration is null)
            return false;
        // An await in a finally block would capture the exception again afterwards. Participants share it, so each would extend its stack trace.
        Task<bool> waitTask = WaitToPassAsync(registration, deadline, cancellationToken);
        await waitTask.WhenEnded().InPlace();
        await LeaveAsync(registration).InPlace();
        return await waitTask.InPlace();
    }

    private async Task<bool> WaitToPassAsync(ParticipantRegistration registration, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, registration.HeldLease.InternalLostToken);
        try
        {
            await WaitUntilOpenAsync(registration.ArrivalRevision, deadline, linkedSource.Token).InPlace();
            return true;
        }
        catch (OperationCanceledException) when (linkedSource.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return await new ExpiredBarrierArrival(_store, _name, registration.Key, registration.ArrivalRevision)
                .RemoveAndCheckIfPassedAsync(cancellationToken)
                .InPlace();
        }
    }

    private async ValueTask<ParticipantRegistration?> ArriveAsync(TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        using WaiterPermit permit = await _waiterLimiter.EnqueueAsync(_name + "/", AcquisitionRule.Unlimited, cancellationToken).InPlace();
        await permit.WaitAsync(_noDeadline, cancellationToken).InPlace();
        (BarrierLease lease, int keyIndex) = JoinOrCreateLease(timeToLive);
        // Do not cancel a write with a shared lease. Undoing it would require revoking the lease, which would remove the other participants too.
        CancellationToken token = lease.IsShared ? CancellationToken.None : cancellationToken;
        ParticipantRegistration? registration = null;
        try
        {
            HeldLease heldLease = await lease.GetOrGrantAsync(token).InPlace();
            heldLease.IsOfBarrier = true;
            string key = lease.KeyOf(heldLease, keyIndex);
            Transaction putTransaction = Transaction.Always(Operation.Put(key, "", new PutOptions { Lease = heldLease.Id }));
            long? arrivalRevision = (await _store.TryCommitAsync(putTransaction, token).InPlace())?.Revision
                ?? (await _store.GetAsync(key, cancellationToken: token).InPlace())?.CreateRevision;
            if (arrivalRevision is not null)
                registration = new ParticipantRegistration(lease, heldLease, key, arrivalRevision.Value);
        }
        catch (RaftKvException leaseExpiredError) when (leaseExpiredError.Error == RaftKvError.LeaseNotFound)
        {
            // The lease expired unnoticed, during a process pause.
        }
        catch (RaftKvException outage) when (outage.Error is RaftKvError.NoLeader or RaftKvError.Timeout)
        {
            permit.FailQueuedCallers(outage);
            throw;
        }
        finally
        {
            if (registration is null)
                await lease.RevokeAsync().InPlace();
        }
        return registration;
    }

    private (BarrierLease Lease, int Index) JoinOrCreateLease(TimeSpan timeToLive)
    {
        lock (_lock)
        {
            if (_newestLeaseByTtl.GetValueOrDefault(timeToLive) is { } newestLease && newestLease.TryAddParticipant() is { } keyIndex)
                return (newestLease, keyIndex);
            BarrierLease lease = _newestLeaseByTtl[timeToLive] = new BarrierLease(
                _leasePool, _name, timeToLive, ActiveCallCount > WaiterConcurrencyLimiter.AdmittedWaitersMax ? KeysPerLease : 1);
            return (lease, lease.TryAddParticipant()!.Value);
        }
    }

    private async ValueTask WaitUntilOpenAsync(long arrivalRevision, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        for (bool hasTimedOut = false, mayLeaveToLaterArrival = true; ;)
        {
            BarrierMonitor.BarrierCheckResult checkResult = await _monitor.WaitForNextCheckAsync(
                mayLeaveToLaterArrival ? arrivalRevision : long.MaxValue)
                .OrCanceled(cancellationToken)
                .InPlace();
            if (arrivalRevision <= checkResult.LastPassedArrivalRevision)
                return;
            if (checkResult.MarkerChangedTask is not { } markerChangedTask)
                continue;
            if (hasTimedOut)
            {
                throw CoordinationRules.TimeoutError(
                    $"Too few participants reached the barrier '{_name}'", deadline.Timeout, isBlockedLocally: false);
            }
            // After the timeout the marker is read once more, because others may have opened the barrier and left since the last read.
            hasTimedOut = deadline.IsExpired;
            WaitDeadline nextDeadline = checkResult.IsLeftToLaterArrival && deadline.Remaining > LaterParticipantWaitMax
                ? new WaitDeadline(_timeProvider, LaterParticipantWaitMax)
                : deadline;
            await nextDeadline.WaitAsync(token => new ValueTask(markerChangedTask.Value.OrCanceled(token)), cancellationToken).InPlace();
            mayLeaveToLaterArrival = !hasTimedOut && markerChangedTask is { IsValueCreated: true, Value.IsCompleted: true };
        }
    }

    // Departures use a separate queue of permits, so that a participant that gives up is removed promptly even during a burst of arrivals.
    private async ValueTask LeaveAsync(ParticipantRegistration registration)
    {
        using WaiterPermit permit = await _waiterLimiter.EnqueueAsync(_name + "//", AcquisitionRule.Unlimited, CancellationToken.None).InPlace();
        try
        {
            await permit.WaitAsync(_noDeadline, CancellationToken.None).InPlace();
            if (!registration.HeldLease.InternalLostToken.IsCancellationRequested && !registration.Lease.RemoveParticipant())
            {
                await DeleteKeyAsync(registration).InPlace();
                return;
            }
        }
        catch (Exception error)
        {
            // The key must not outlive the call, so its lease is revoked below, or expires.
            if (error is RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.Timeout } outage)
                permit.FailQueuedCallers(outage);
        }
        await registration.Lease.RevokeAsync().InPlace();
    }

    // Other participants share the lease, so a decorator's exception is no reason to revoke it. The retries last as long as the key of a crashed
    // participant would.
    private async ValueTask DeleteKeyAsync(ParticipantRegistration registration)
    {
        Transaction leaveTransaction = Transaction.When(Compare.ModRevision(registration.Key).Equal(registration.ArrivalRevision))
            .Then(Operation.Delete(registration.Key));
        RetryBackoff backoff = new(_timeProvider);
        for (WaitDeadline deadline = new(_timeProvider, registration.HeldLease.TimeToLive); ;)
        {
            try
            {
                await _store.TryCommitAsync(leaveTransaction).InPlace();
                return;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsDecoratorFailure(failure) && !deadline.IsExpired)
            {
                await backoff.DelayAsync(registration.HeldLease.InternalLostToken).InPlace();
            }
        }
    }

    private sealed record ParticipantRegistration(BarrierLease Lease, HeldLease HeldLease, string Key, long ArrivalRevision);
}
