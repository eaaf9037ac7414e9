using System.Diagnostics.CodeAnalysis;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Leases;

/// <summary>
/// Makes a request wait until the leader has deleted those of its keys that expired during an outage. The gate closes whenever an outage may have
/// happened: at the start, while no leader is known, in each new term, and after a pause of this process. It opens when the leader has deleted all
/// overdue keys. Until then, each request asks the leader about the leases of its own keys. See OutageTests and MassExpiryTests.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation source has neither a timer nor a handle to release.")]
internal sealed class ExpiredKeySweepGate(LazyRaftNode node, StoreReader reader, LeaseRequestRouter router) : ISweepGate
{
    // A longer gap between two passes means that the process was paused. Its view of the leader is then outdated.
    private static readonly TimeSpan ProcessPauseThreshold = TimeSpan.FromSeconds(1);

    // A request whose keys have more leases waits for the whole sweep.
    private const int LeasesPerRequestMax = 4096;

    // So does one that has more than a few, while this many queries are in flight. Otherwise the router would refuse them, and renewals too.
    private const int QueriesInFlightMax = LeaseRequestRouter.OpenCallsMax / 2;
    private const int FewLeasesMax = 16;

    // A sweep usually has nothing to delete, and then ends sooner than a search for the leases of more keys.
    private const int KeysSearchedAtOnceMax = 4096;

    private readonly Lock _lock = new();
    private Task? _confirmationAttempt;
    private long _lastTickAt = node.Time.GetTimestamp();
    private long _processPauseCount;
    private int _queriesInFlight;
    private volatile TermAndPauseCount? _sweepConfirmedPeriod;
    private volatile bool _skipsLocalReadWait;
    private (Term Term, NodeId Leader, long PauseCount) _tokenPeriod;
    private CancellationTokenSource? _periodSource;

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

    public bool Delays(StoreCommand command) => FindKeyReadingOperation(command) is not null && !IsOpen;

    public CancellationToken GetPeriodToken()
    {
        Tick();
        CancellationTokenSource? endedSource;
        CancellationToken token;
        lock (_lock)
        {
            RaftStatus status = node.Status.Raft;
            (Term, NodeId, long) period = (status.Term, status.Leader, Volatile.Read(ref _processPauseCount));
            if (_periodSource is not null && period == _tokenPeriod)
                return _periodSource.Token;
            _tokenPeriod = period;
            endedSource = _periodSource;
            token = (_periodSource = new()).Token;
        }
        if (endedSource is not null)
            CancelInOwnJob(endedSource);
        return token;
    }

    public ValueTask WaitIfReadsKeysAsync(StoreCommand command, CancellationToken cancellationToken) =>
        FindKeyReadingOperation(command) is { } operation && !IsOpen
            ? ReadBarrierAsync(ObservedKeyRanges.Of(operation), cancellationToken)
            : ValueTask.CompletedTask;

    /// <summary>Prepares a linearizable read while the gate is closed.</summary>
    /// <param name="keyRanges">The keys that will be read, or null for all.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask ReadBarrierAsync(IReadOnlyList<KeyRange>? keyRanges, CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = node.CallTimeout.StartDeadline();
        Task attempt = StartOrJoinConfirmation(out _);
        // The read needs a barrier of its own, because the shared attempt may have begun before the call.
        await reader.ReadBarrierAsync(cancellationToken).InPlace();
        if (keyRanges is null || !await TryClearKeysAsync(keyRanges, attempt, deadline, cancellationToken).InPlace())
            await WaitForSweepAsync(deadline, cancellationToken).InPlace();
    }

    /// <summary>Prepares a serializable read. It must work without a quorum, so it waits only on a sole voter, until one wait has failed.</summary>
    /// <inheritdoc cref="ReadBarrierAsync" path="/param"/>
    public async ValueTask WaitIfSoleVoterAsync(IReadOnlyList<KeyRange>? keyRanges, CancellationToken cancellationToken)
    {
        await node.WaitUntilOpenAsync(cancellationToken).InPlace();
        if (IsSoleVoter() && HasExpiringKeys())
        {
            try
            {
                await ReadBarrierAsync(keyRanges, cancellationToken).InPlace();
                return;
            }
            catch (RaftKvException)
            {
                // The member cannot delete the keys. A serializable read may be stale, so it continues.
            }
        }
        _skipsLocalReadWait = true;
    }

    /// <summary>Whether a serializable read must call <see cref="WaitIfSoleVoterAsync"/>.</summary>
    public bool MustDelayLocalRead() => !node.IsOpen || (_sweepConfirmedPeriod is null && !_skipsLocalReadWait && IsSoleVoter());

    // Thousands of held writes may continue.
    private void CancelInOwnJob(CancellationTokenSource source)
    {
        Scheduler scheduler = Scheduler.FromTimeProvider(node.Time);
        scheduler.RunApplicationCode(ApplicationCodeKind.Admission, () =>
        {
            using (scheduler.MarkAsLibraryThread())
                source.Cancel();
        });
    }

    // Returns true once no key of the ranges is overdue. Returns false if only the end of the sweep can tell.
    private async ValueTask<bool> TryClearKeysAsync(
        IReadOnlyList<KeyRange> keyRanges, Task sweepConfirmation, StoreCallDeadline deadline, CancellationToken cancellationToken)
    {
        if (IsOpen || !HasExpiringKeys())
            return true;
        if (keyRanges.Sum(range => reader.Count(range, revision: 0)) > KeysSearchedAtOnceMax)
        {
            Task headStart = InPlaceTask.Delay(node.CallTimeout.Duration / 10, node.Time);
            await InPlaceTask.WhenAny(sweepConfirmation, headStart).OrCanceled(cancellationToken).InPlace();
            // The barrier leaves the clock's thread, which a long read must not block.
            await deadline.WithDeadline(reader.ReadBarrierAsync(cancellationToken)).InPlace();
            if (IsOpen)
                return true;
        }
        if (reader.Read(view => FindExpiringLeases(view, keyRanges, deadline, cancellationToken)) is not { } leaseIds)
            return false;
        if (leaseIds.Count == 0)
            return true;
        if (leaseIds.Count > FewLeasesMax && Volatile.Read(ref _queriesInFlight) >= QueriesInFlightMax)
            return false;
        Interlocked.Add(ref _queriesInFlight, leaseIds.Count);
        // During a sweep, the leader expires an overdue lease before it responds about it. Earlier releases may respond that no time is left.
        Task<LeaderLeaseResponse[]> requests =
            Task.WhenAll(leaseIds.Select(leaseId => router.RequestAsync(leaseId, isKeepAlive: false, cancellationToken).AsTaskInPlace()));
        _ = requests.ContinueWith(
            task =>
            {
                Interlocked.Add(ref _queriesInFlight, -leaseIds.Count);
                return task.Exception;
            },
            default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        try
        {
            // A leader that cannot write ends the sweep, but does not respond about the leases that it has failed to expire.
            await deadline.WithDeadline(new ValueTask(InPlaceTask.WhenAny(requests, sweepConfirmation))).InPlace();
            if (IsOpen)
                return true;
            LeaderLeaseResponse[] responses =
                await deadline.WithDeadline(new ValueTask<LeaderLeaseResponse[]>(requests), WriteOutcome.NotApplied).InPlace();
            await deadline.WithDeadline(reader.ReadBarrierAsync(cancellationToken)).InPlace();
            return !Array.Exists(responses, static response => response is { Outcome: LeaseRequestOutcome.Alive, RemainingMillis: 0 });
        }
        catch (RaftKvException failure) when (failure.Outcome != WriteOutcome.NotApplied)
        {
            throw UnconfirmedError(failure);
        }
    }

    // Returns null if there are too many leases. A long scan also ends with the sweep, which usually has nothing to delete.
    private SortedSet<long>? FindExpiringLeases(
        MvccReadTransaction view, IReadOnlyList<KeyRange> keyRanges, StoreCallDeadline deadline, CancellationToken cancellationToken)
    {
        SortedSet<long> leaseIds = [];
        SnapshotView snapshot = new(view);
        foreach (Storage.Mvcc.KeyValue pair in keyRanges.SelectMany(range => MvccQueryAdapter.EnumeratePairsWithoutValues(snapshot, range, 0)))
        {
            if (TtlLeaseIdRange.Contains(pair.Lease))
                leaseIds.Add(pair.Lease);
            cancellationToken.ThrowIfCancellationRequested();
            if (leaseIds.Count > LeasesPerRequestMax || IsOpen || deadline.RemainingTime <= TimeSpan.Zero)
                return null;
        }
        return leaseIds;
    }

    private async ValueTask WaitForSweepAsync(StoreCallDeadline deadline, CancellationToken cancellationToken)
    {
        if (IsOpen)
            return;
        Task attempt = StartOrJoinConfirmation(out bool isNewAttempt);
        if (!isNewAttempt)
        {
            // An earlier attempt may fail while this call has time left, or may predate the outage. The next attempt decides in those cases.
            await deadline.WithDeadline(new ValueTask(attempt.WhenEnded().OrCanceled(cancellationToken))).InPlace();
            if (IsOpen)
                return;
            attempt = StartOrJoinConfirmation(out _);
        }
        await deadline.WithDeadline(new ValueTask(attempt.OrCanceled(cancellationToken))).InPlace();
    }

    private static Operation? FindKeyReadingOperation(StoreCommand command) => command switch
    {
        PutCommand put when ObservedKeyRanges.ReadsKey(put.Operation) => put.Operation,
        OperationCommand { Operation: var operation } when operation is not PutOperation put || ObservedKeyRanges.ReadsKey(put) => operation,
        _ => null,
    };

    private static RaftKvException UnconfirmedError(RaftKvException failure)
    {
        string message = $"The leader did not confirm that expired keys are deleted ({failure.Error}); nothing was changed. Try again.";
        return new RaftKvException(message, WriteOutcome.NotApplied, failure.LeaderHint, failure) { Error = failure.Error };
    }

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
            throw UnconfirmedError(failure);
        }
        _sweepConfirmedPeriod = period;
    }

    // A time without a leader change or a pause.
    private sealed record TermAndPauseCount(Term Term, long PauseCount);
}
