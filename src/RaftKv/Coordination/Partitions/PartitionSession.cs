using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Coordination;

/// <summary>A replica's part in a set of partitions, for as long as one lease lasts. It makes what the replica owns match its share.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A source without a timer holds nothing, and runs end after the session.")]
internal sealed class PartitionSession
{
    private const int ConcurrentWritesMax = 64;

    private readonly PartitionContext _context;
    private readonly HeldLease _lease;
    private readonly CancellationToken _stopping;
    private readonly CancellationTokenSource _endedSource = new();
    private readonly Lock _lock = new();
    private readonly WakeSignal _wakeSignal;
    private readonly PartitionWatcher _watcher;
    private readonly PartitionWriter _writer;
    private readonly UnresponsiveReplicaDetector _unresponsiveReplicas;

    // A run is owned from its claim until the table shows that its key is gone. It is unfinished until its method and its release have ended.
    private readonly Dictionary<int, PartitionRun> _ownedRuns = [];
    private readonly Dictionary<PartitionRun, Task> _unfinishedRuns = [];
    private volatile WaitQueueEntry? _registration;
    private int? _loggedShare;
    private bool _hasLoggedOtherCount;

    public PartitionSession(PartitionContext context, HeldLease lease, CancellationToken stopping)
    {
        (_context, _lease, _stopping) = (context, lease, stopping);
        _wakeSignal = new WakeSignal(context.Store, context.Clock);
        _watcher = new PartitionWatcher(context, lease, _lock, OnTableChanged);
        _writer = new PartitionWriter(context, lease, _endedSource.Token);
        _unresponsiveReplicas = new UnresponsiveReplicaDetector(context.Clock, context.Settings.TimeToLive);
    }

    /// <summary>What this replica last saw, or null until it has read the keys.</summary>
    public PartitionReplicaStatus? ReadStatus()
    {
        lock (_lock)
        {
            PartitionRun[] held = [.. _ownedRuns.Values.Where(static run => run.Entry.IsHeld).OrderBy(static run => run.Index)];
            return _watcher.Table is not { } table ? null : new PartitionReplicaStatus(
                held.Length, table.UnownedCount, table.IsPaused, table.Replicas,
                [.. from run in held let failure = run.Failure where failure is not null select (run.Index, failure!)]);
        }
    }

    /// <summary>Returns when the lease is lost, or when all runs have ended after a stop. <see cref="CloseAsync"/> must follow.</summary>
    public async Task RunAsync()
    {
        using CancellationTokenRegistration lostRegistration = _lease.InternalLostToken.UnsafeRegister(_ => End(), null);
        using CancellationTokenRegistration stopRegistration = _stopping.UnsafeRegister(_ => EndOrWake(), null);
        Task watchTask = WatchAsync();
        try
        {
            for (RetryBackoff backoff = new(_context.Clock); !_endedSource.IsCancellationRequested;)
            {
                if (await TryReconcileAsync().InPlace())
                    await _wakeSignal.WaitAsync(timeout: null).InPlace();
                else
                    await backoff.DelayAsync(_endedSource.Token).WhenEnded().InPlace();
            }
        }
        finally
        {
            End();
        }
        await watchTask.InPlace();
    }

    /// <summary>Ends all runs, and then revokes the lease. That also removes the keys whose writes had an unknown outcome.</summary>
    public async Task CloseAsync()
    {
        KeyValuePair<PartitionRun, Task>[] runs;
        lock (_lock)
            runs = [.. _unfinishedRuns];
        foreach ((PartitionRun run, _) in runs)
            run.Entry.NotifyStopping();
        await Task.WhenAll(runs.Select(static run => run.Value)).InPlace();
        await _context.LeasePool.DiscardAndRevokeAsync(_lease, [_context.Settings.Keys.AllKeys]).InPlace();
    }

    private static bool IsGone(WaitQueueEntry entry, KeyValue? stored, PartitionTable table) =>
        entry.CreateRevision <= table.Revision && (stored?.CreateRevision != entry.CreateRevision || stored.Lease != entry.Lease.Id);

    private async Task WatchAsync()
    {
        try
        {
            await _watcher.RunAsync(_endedSource.Token).InPlace();
        }
        catch (OperationCanceledException) when (_endedSource.IsCancellationRequested)
        {
            // The session has ended.
        }
        finally
        {
            End();
        }
    }

    private void End()
    {
        InlineCompletionRunner.RunAsLibraryThread(_context.Store, _endedSource.Cancel);
        _wakeSignal.Set();
    }

    private void OnTableChanged() => MarkLosses(_ownedRuns.Keys);

    // This does not wait for the loop, which may be waiting for a write. The indexes are enumerated under the lock.
    private void MarkLosses(IEnumerable<int> indexes)
    {
        List<WaitQueueEntry> gone = [];
        lock (_lock)
        {
            if (_watcher.Table is { } table)
            {
                foreach (int index in indexes)
                {
                    if (_ownedRuns.TryGetValue(index, out PartitionRun? run) && IsGone(run.Entry, table.OwnerOf(index), table))
                    {
                        _ownedRuns.Remove(index);
                        gone.Add(run.Entry);
                    }
                }
                if (_registration is { IsHeld: true } entry && IsGone(entry, table.FindReplica(_lease.Id)?.Registration, table))
                    gone.Add(entry);
            }
        }
        foreach (WaitQueueEntry entry in gone)
            entry.MarkLost();
        EndOrWake();
    }

    private void EndOrWake()
    {
        bool hasStopped;
        lock (_lock)
            hasStopped = _stopping.IsCancellationRequested && _unfinishedRuns.Count == 0;
        if (hasStopped)
            End();
        else
            _wakeSignal.Set();
    }

    private async ValueTask<bool> TryReconcileAsync()
    {
        try
        {
            (PartitionRun[] surplus, Func<Task>[] writes) = Plan();
            foreach (PartitionRun run in surplus)
                run.Entry.NotifyStopping();
            await Task.WhenAll(writes.Select(static write => write())).InPlace();
            if (_registration is not null)
                _context.RecordWrite(null);
            return true;
        }
        catch (OperationCanceledException) when (_endedSource.IsCancellationRequested)
        {
            return true;
        }
        catch (RaftKvException failure) when (failure.Error == RaftKvError.LeaseNotFound)
        {
            _context.LeasePool.StopRenewingAndNotify(_lease, HoldEndReason.LeaseGone);
            return true;
        }
        catch (Exception failure) when (TransientFailureClassifier.IsTransient(failure))
        {
            _context.RecordWrite(failure);
            return false;
        }
    }

    private (PartitionRun[] Surplus, Func<Task>[] Writes) Plan()
    {
        lock (_lock)
        {
            if (_watcher.Table is not { } table)
                return ([], []);
            List<PartitionAllotment> allotments = table.Allot(_lease.Id, _ownedRuns.Keys);
            PartitionAllotment? own = allotments.Find(allotment => allotment.Replica.Registration.Lease == _lease.Id);
            // A replica that was passed over has no share, and keeps its partitions until it has one again.
            int? share = table.IsStandingBy ? 0 : own?.Share;
            LogChanges(table, share);
            // This runs after each release of thousands, so it reads no clock and copies nothing unless there is a surplus.
            IEnumerable<PartitionRun> running = _ownedRuns.Values.Where(static run => run.Entry.Lease.EndReason is null);
            PartitionRun[] surplus = _ownedRuns.Count > share && running.Count() > share
                ? [.. running.OrderBy(static run => run.Entry.CreateRevision).Skip(share.Value)]
                : [];
            List<PartitionAllotment> unresponsive = _unresponsiveReplicas.Find(table, allotments.Where(allotment => allotment != own));
            return (surplus, [.. PlanWrites(table, own, unresponsive).Take(ConcurrentWritesMax)]);
        }
    }

    private IEnumerable<Func<Task>> PlanWrites(PartitionTable table, PartitionAllotment? own, List<PartitionAllotment> unresponsive)
    {
        if (_stopping.IsCancellationRequested)
        {
            // The others then take each partition as soon as its method has ended.
            if (table.FindReplica(_lease.Id) is { } replica)
                yield return Deletion(replica.Registration);
        }
        else if (_registration is not { IsHeld: true } registration)
        {
            yield return RegisterAsync;
        }
        else if (own is not null)
        {
            foreach (int index in own.Free)
                yield return () => ClaimAsync(index, registration);
        }
        foreach (PartitionAllotment allotment in unresponsive)
            yield return () => _writer.PassOverAsync(allotment);
        // A claim or a release with an unknown outcome can leave a key without a run. The lease would keep it forever.
        for (int index = 0; index < _context.Settings.Count; index++)
        {
            if (table.OwnerOf(index) is { } owner && owner.Lease == _lease.Id && !_ownedRuns.ContainsKey(index))
                yield return Deletion(owner);
        }
        foreach (PartitionRun run in _ownedRuns.Values.Where(static run => run.Failure != run.StoredFailure && run.Entry.IsHeld))
            yield return () => _writer.StoreFailureAsync(run);
    }

    private Func<Task> Deletion(KeyValue pair) => () => _writer.DeleteAsync(pair);

    private void LogChanges(PartitionTable table, int? share)
    {
        PartitionSettings settings = _context.Settings;
        if (share is { } newShare && newShare != _loggedShare)
            PartitionLog.ShareChanged(_context.Logger, settings.Name, (_loggedShare = newShare).Value, settings.Count);
        PartitionReplica? other = Array.Find(table.Replicas, replica => replica.Count != settings.Count);
        if (other is not null && !_hasLoggedOtherCount)
            PartitionLog.CountsDiffer(_context.Logger, settings.Name, settings.Count, other.Name, other.Count, table.Replicas[0].Count);
        _hasLoggedOtherCount = other is not null;
    }

    private async Task RegisterAsync()
    {
        WaitQueueEntry registration = await _writer.RegisterAsync().InPlace();
        _registration?.Lease.LeaveSharedLease();
        _registration = registration;
        OnTableChanged();
    }

    private async Task ClaimAsync(int index, WaitQueueEntry registration)
    {
        if (await _writer.TryClaimAsync(index, registration).InPlace() is not { } entry)
            return;
        _context.RecordClaim();
        PartitionRun run = new(_context, new PartitionOwnership(entry, _context.Settings.Name, index, _context.Settings.Count), _wakeSignal.Set);
        TaskCompletionSource finished = new();
        lock (_lock)
            (_ownedRuns[index], _unfinishedRuns[run]) = (run, finished.Task);
        // The table may already show that the key is gone again.
        MarkLosses([index]);
        _ = RunPartitionAsync(run, finished);
    }

    private async Task RunPartitionAsync(PartitionRun run, TaskCompletionSource finished)
    {
        ReleaseOutcome outcome = await run.RunAsync(_stopping).InPlace();
        lock (_lock)
        {
            _unfinishedRuns.Remove(run);
            if (outcome != ReleaseOutcome.Released && _ownedRuns.GetValueOrDefault(run.Index) == run)
                _ownedRuns.Remove(run.Index);
        }
        finished.SetResult();
        EndOrWake();
    }
}
