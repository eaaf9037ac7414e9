using System.Diagnostics.CodeAnalysis;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>This process's participants of one barrier.</summary>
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
    private readonly Dictionary<TimeSpan, BarrierLease> _newestLeases = [];

    public LocalBarrierParticipants(
        IKeyValueStore store, TimeProvider timeProvider, LeasePool leasePool, WaiterConcurrencyLimiter waiterLimiter, DistributedWaitQueue waitQueue,
        string name,
        int participants)
    {
        (_store, _timeProvider, _leasePool, _waiterLimiter, _name) = (store, timeProvider, leasePool, waiterLimiter, name);
        _monitor = new BarrierMonitor(store, name, waitQueue, participants, _closeSource.Token);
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
        ParticipantRegistration? arrival = await ArriveAsync(timeToLive, cancellationToken).InPlace();
        if (arrival is null)
            return false;
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, arrival.HeldLease.InternalLostToken);
        try
        {
            await WaitUntilOpenAsync(arrival.Revision, deadline, linkedSource.Token).InPlace();
            return true;
        }
        catch (OperationCanceledException) when (linkedSource.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return await new ExpiredBarrierArrival(_store, _name, arrival.Key, arrival.Revision).RemoveAndCheckIfPassedAsync(cancellationToken)
                .InPlace();
        }
        finally
        {
            await LeaveAsync(arrival).InPlace();
        }
    }

    private async ValueTask<ParticipantRegistration?> ArriveAsync(TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        using WaiterConcurrencyLimiter.AdmissionTicket ticket = _waiterLimiter.Enqueue(_name + "/", isExclusive: false);
        await ticket.WaitForAdmissionAsync(_noDeadline, cancellationToken).InPlace();
        (BarrierLease lease, int index) = JoinOrCreateLease(timeToLive);
        // Do not cancel a write with a shared lease. Undoing it would require revoking the lease, which would remove the other participants too.
        CancellationToken token = lease.IsShared ? CancellationToken.None : cancellationToken;
        ParticipantRegistration? arrival = null;
        try
        {
            HeldLease heldLease = await lease.GetOrGrantAsync(token).InPlace();
            string key = BarrierLease.KeyOf(_name, heldLease, index);
            Transaction putTransaction = Transaction.Always(Operation.Put(key, "", new PutOptions { Lease = heldLease.Id }));
            long? revision = (await _store.TryCommitAsync(putTransaction, token).InPlace())?.Revision
                ?? (await _store.GetAsync(key, cancellationToken: token).InPlace())?.CreateRevision;
            if (revision is not null)
                arrival = new ParticipantRegistration(lease, heldLease, key, revision.Value);
        }
        catch (RaftKvException expired) when (expired.Error == RaftKvError.LeaseNotFound)
        {
            // The lease expired unnoticed, during a process pause.
        }
        catch (RaftKvException outage) when (outage.Error is RaftKvError.NoLeader or RaftKvError.Timeout)
        {
            ticket.FailQueuedCallers(outage);
            throw;
        }
        finally
        {
            if (arrival is null)
                await lease.RevokeAsync().InPlace();
        }
        return arrival;
    }

    private (BarrierLease Lease, int Index) JoinOrCreateLease(TimeSpan timeToLive)
    {
        lock (_lock)
        {
            if (_newestLeases.GetValueOrDefault(timeToLive) is { } newestLease && newestLease.TryAddParticipant() is { } index)
                return (newestLease, index);
            BarrierLease lease = _newestLeases[timeToLive] = new BarrierLease(
                _leasePool, timeToLive, ActiveCallCount > WaiterConcurrencyLimiter.AdmittedWaitersMax ? KeysPerLease : 1);
            return (lease, lease.TryAddParticipant()!.Value);
        }
    }

    private async ValueTask WaitUntilOpenAsync(long revision, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        for (bool hasTimedOut = false, mayDefer = true; ;)
        {
            BarrierMonitor.BarrierCheckResult checkResult = await _monitor.WaitForNextCheckAsync(mayDefer ? revision : long.MaxValue)
                .WaitAsync(cancellationToken)
                .InPlace();
            if (revision <= checkResult.LastPassedArrivalRevision)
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
            WaitDeadline nextDeadline = checkResult.IsDeferred && deadline.Remaining > LaterParticipantWaitMax
                ? new WaitDeadline(_timeProvider, LaterParticipantWaitMax)
                : deadline;
            await nextDeadline.WaitAsync(token => new ValueTask(markerChangedTask.Value.WaitAsync(token)), cancellationToken).InPlace();
            mayDefer = !hasTimedOut && markerChangedTask is { IsValueCreated: true, Value.IsCompleted: true };
        }
    }

    // Departures use a separate admission queue, so that a participant that gives up is removed promptly even during a burst of arrivals.
    private async ValueTask LeaveAsync(ParticipantRegistration arrival)
    {
        using WaiterConcurrencyLimiter.AdmissionTicket ticket = _waiterLimiter.Enqueue(_name + "//", isExclusive: false);
        try
        {
            await ticket.WaitForAdmissionAsync(_noDeadline, CancellationToken.None).InPlace();
            if (!arrival.HeldLease.InternalLostToken.IsCancellationRequested && !arrival.Lease.RemoveParticipant())
            {
                Transaction leaveTransaction = Transaction.When(Compare.ModRevision(arrival.Key).Equal(arrival.Revision))
                    .Then(Operation.Delete(arrival.Key));
                await _store.TryCommitAsync(leaveTransaction).InPlace();
                return;
            }
        }
        catch (Exception error) when (error is RaftKvException or ObjectDisposedException)
        {
            // The key must not outlive the call, so its lease is revoked below, or expires.
            if (error is RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.Timeout } outage)
                ticket.FailQueuedCallers(outage);
        }
        await arrival.Lease.RevokeAsync().InPlace();
    }

    private sealed record ParticipantRegistration(BarrierLease Lease, HeldLease HeldLease, string Key, long Revision);
}
