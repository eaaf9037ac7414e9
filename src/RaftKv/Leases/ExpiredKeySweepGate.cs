using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Leases;

/// <summary>
/// Makes requests wait until the leader has deleted the keys that expired during an outage. The gate closes whenever an outage may have happened: at
/// the start, while no leader is known, in each new term, and after a pause of this process. See OutageTests.
/// </summary>
internal sealed class ExpiredKeySweepGate(LazyRaftNode node, StoreReader reader, LeaseRequestRouter router)
{
    // A longer gap between two passes means that the process was paused. Its view of the leader is then outdated.
    private static readonly TimeSpan ProcessPauseThreshold = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private Task? _confirmationAttempt;
    private long _lastTickAt = node.Time.GetTimestamp();
    private long _processPauseCount;
    private volatile TermAndPauseCount? _sweepConfirmedPeriod;
    private volatile bool _hasLocalReadWaited;

    /// <summary>Whether a request that begins now need not wait.</summary>
    public bool IsOpen => !WasProcessPaused && _sweepConfirmedPeriod is { } confirmedPeriod
        && confirmedPeriod.PauseCount == Volatile.Read(ref _processPauseCount)
        && node.Status.Raft is var raftStatus && raftStatus.Leader != NodeId.None && raftStatus.Term == confirmedPeriod.Term;

    private bool WasProcessPaused => node.Time.GetElapsedTime(Volatile.Read(ref _lastTickAt)) > ProcessPauseThreshold;

    /// <summary>Notes that the process is running. Called several times a second.</summary>
    public void Tick()
    {
        if (WasProcessPaused)
            Interlocked.Increment(ref _processPauseCount);
        Volatile.Write(ref _lastTickAt, node.Time.GetTimestamp());
    }

    /// <summary>Makes a command wait if its result or effect can depend on an expired key.</summary>
    public ValueTask WaitIfReadsKeysAsync(StoreCommand command, CancellationToken cancellationToken) =>
        ReadsKeys(command) && !IsOpen ? WaitForSweepAsync(node.CallTimeout.StartDeadline(), cancellationToken) : ValueTask.CompletedTask;

    /// <summary>Prepares a linearizable read while the gate is closed.</summary>
    public async ValueTask ReadBarrierAsync(CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = node.CallTimeout.StartDeadline();
        // The read needs a barrier of its own, because the shared attempt may have begun before the call.
        await node.ReadBarrierAsync(cancellationToken).InPlace();
        await WaitForSweepAsync(deadline, cancellationToken).InPlace();
    }

    /// <summary>Prepares a serializable read. It must work without a quorum, so it waits only on a sole voter, and only for one attempt.</summary>
    public async ValueTask WaitIfSoleVoterAsync(CancellationToken cancellationToken)
    {
        await node.WaitUntilOpenAsync(cancellationToken).InPlace();
        if (IsSoleVoter() && HasExpiringKeys())
            await Task.WhenAny(StartOrJoinConfirmation(out _)).WaitAsync(cancellationToken).InPlace();
        _hasLocalReadWaited = true;
    }

    /// <summary>Whether a serializable read must call <see cref="WaitIfSoleVoterAsync"/>.</summary>
    public bool MustDelayLocalRead() => !node.IsOpen || (_sweepConfirmedPeriod is null && !_hasLocalReadWaited && IsSoleVoter());

    private async ValueTask WaitForSweepAsync(StoreCallDeadline deadline, CancellationToken cancellationToken)
    {
        if (IsOpen)
            return;
        Task attempt = StartOrJoinConfirmation(out bool isNewAttempt);
        if (!isNewAttempt)
        {
            // An earlier attempt may fail while this call has time left, or may predate the outage. The next attempt decides in those cases.
            await deadline.WithDeadline(new ValueTask(Task.WhenAny(attempt).WaitAsync(cancellationToken))).InPlace();
            if (IsOpen)
                return;
            attempt = StartOrJoinConfirmation(out _);
        }
        await deadline.WithDeadline(new ValueTask(attempt.WaitAsync(cancellationToken))).InPlace();
    }

    private static bool ReadsKeys(StoreCommand command) => command switch
    {
        PutCommand put => ReadsKeys(put.Operation),
        OperationCommand operationCommand => operationCommand.Operation is not PutOperation singlePut || ReadsKeys(singlePut),
        _ => false,
    };

    private static bool ReadsKeys(PutOperation put) => put.ReturnPrevious || put.KeepsValue || put.KeepsLease;

    private bool IsSoleVoter() => node.Status is var status && status.Raft.Configuration.Voters is [var voter] && voter == status.NodeId;

    private bool HasExpiringKeys() => reader.Read(static view => view.ListBlobs(BlobNames.TtlLeasePrefix.Span, default, 1).Count > 0);

    // Concurrent requests share one attempt.
    private Task StartOrJoinConfirmation(out bool isNewAttempt)
    {
        TaskCompletionSource attempt = new();
        lock (_lock)
        {
            isNewAttempt = _confirmationAttempt is not { IsCompleted: false };
            if (!isNewAttempt)
                return _confirmationAttempt!;
            _confirmationAttempt = attempt.Task;
        }
        _ = ConfirmSweepAsync().ContinueWith(
            task =>
            {
                attempt.SetFromTask(task);
                // Mark the exception as observed, because every caller may have been canceled.
                return attempt.Task.Exception;
            },
            default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return attempt.Task;
    }

    private async Task ConfirmSweepAsync()
    {
        TraceSuppressor.Suppress();
        StoreCallDeadline deadline = node.CallTimeout.StartDeadline();
        await reader.ReadBarrierAsync(CancellationToken.None).InPlace();
        Tick();
        TermAndPauseCount period = new(node.Status.Raft.Term, Volatile.Read(ref _processPauseCount));
        try
        {
            // The leader delays its response for the reserved ID TtlLeaseIdRange.FirstId until the expired keys are deleted.
            if (HasExpiringKeys())
            {
                await deadline.WithDeadline(
                    router.RequestAsync(TtlLeaseIdRange.FirstId, isKeepAlive: false, default), WriteOutcome.NotApplied).InPlace();
                await deadline.WithDeadline(reader.ReadBarrierAsync(CancellationToken.None)).InPlace();
            }
        }
        catch (RaftKvException failure) when (failure.Outcome != WriteOutcome.NotApplied)
        {
            string message = $"The leader did not confirm that expired keys are deleted ({failure.Error}); nothing was changed. Try again.";
            throw new RaftKvException(message, WriteOutcome.NotApplied, failure.LeaderHint, failure) { Error = failure.Error };
        }
        _sweepConfirmedPeriod = period;
    }

    // A time without a leader change or a pause.
    private sealed record TermAndPauseCount(Term Term, long PauseCount);
}
