using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Persistence;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// Applies entries to one group's state machine. Everything committed during one batch forms the next. Checkpoints run between batches, or in
/// parallel on other threads if the state machine allows that.
/// </summary>
/// <remarks>The core bounds the size of the queued pages until they are reported as applied.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "StopAsync disposes of the delay.")]
internal sealed class ApplyQueue : IApplySink
{
    // Limits a batch, so that the first results of a long queue do not wait for the last.
    private const int JobsPerBatchMax = 64;

    // Copying more takes longer than waking a thread.
    private const int InlineApplyBytesMax = 8 * 1024;

    // The minimum wait before a checkpoint that found the disk full is retried.
    private static readonly TimeSpan CheckpointRetryDelay = TimeSpan.FromSeconds(1);

    private readonly HostServices _host;
    private readonly IStateMachine _machine;
    private readonly CommandApplier _applier;
    private readonly NodeMetrics _metrics;
    private readonly CommitLatencyTracker _commitLatencyTracker;
    private readonly Action<NodeInput> _postInput;
    private readonly SerialBatchQueue<ApplyJob> _jobs;
    private readonly FollowerApplyBatcher _batcher;
    private readonly List<ReadOnlyMemory<Entry>> _collectedEntryPages = [];
    private readonly StateDigestWorker? _digestWorker;
    private readonly DiskSpaceGuardedMachine? _diskSpaceGuard;

    // Each item is a caller that waits for the checkpoint, or null.
    private readonly SerialBatchQueue<TaskCompletionSource?>? _checkpointQueue;

    // Held while a checkpoint is written and reported, and while a snapshot is installed, so that a checkpoint of the old state is never reported
    // after the installation.
    private readonly Lock _checkpointLock = new();
    private readonly Lock _snapshotInstallLock = new();
    private readonly IncomingSnapshotManager? _incomingSnapshotManager;
    private volatile MachinePositions _positions;

    // The size of the commands that were applied since the start.
    private long _appliedCommandBytes;
    private bool _isIdleWorkQueued;
    private volatile bool _isHaltedForRepair;
    private int _isCheckpointQueued;
    private readonly OptionalTimestamp _checkpointPostponedAt = new();

    // Whether the current round has queued exactly one quick command. Owned by the loop.
    private bool _canApplyInline;

    public ApplyQueue(
        HostServices host,
        IStateMachine machine,
        CommandApplier applier,
        StateDigestWorker? digestWorker,
        DiskSpaceGuardedMachine? diskSpaceGuard,
        CommitLatencyTracker commitLatencyTracker,
        Action<NodeInput> postInput,
        Action<Exception> onError)
    {
        _host = host;
        _metrics = host.Metrics;
        _commitLatencyTracker = commitLatencyTracker;
        _machine = machine;
        _applier = applier;
        (_digestWorker, _diskSpaceGuard) = (digestWorker, diskSpaceGuard);
        _postInput = postInput;
        _positions = ReadPositions(machine.Applied, includedCommandBytes: 0);
        _incomingSnapshotManager = machine is ISnapshotMachine snapshotMachine
            ? new IncomingSnapshotManager(snapshotMachine, host.WorkThreads, onError)
            : null;
        _jobs = new SerialBatchQueue<ApplyJob>(host.ApplyThreads, ProcessJobsAsync, onError);
        // Does not use the host's clock, because an application's test may never advance it.
        _batcher = new FollowerApplyBatcher(host.Scheduler, machine as IApplyHints, _jobs.Schedule);
        if (machine.CheckpointsBesideApply)
            _checkpointQueue = new SerialBatchQueue<TaskCompletionSource?>(host.CheckpointThreads, Checkpoint, onError);
    }

    /// <summary>The state machine's position when it was opened or last replaced. Reading it does not call the state machine.</summary>
    public LogPosition InitialPosition => _positions.InitialPosition;

    /// <summary>The position of the last checkpoint. Reading it does not call the state machine.</summary>
    public LogPosition DurablePosition => _positions.DurablePosition;

    /// <summary>How many pages wait.</summary>
    public int QueueLength => _jobs.QueueLength;

    /// <summary>Whether the driver will replace the state after an exception of the state machine. Otherwise the exception stops the group.</summary>
    public required Func<Exception, bool> IsRepairable { private get; init; }

    /// <summary>Whether a repairable exception has occurred. Entries are then dropped until a snapshot is installed.</summary>
    public bool IsHaltedForRepair => _isHaltedForRepair;

    public async Task StopAsync()
    {
        _batcher.ApplyDelayedEntriesNow();
        _batcher.Dispose();
        await _jobs.StopAsync().OnExecutor();
        if (_checkpointQueue is not null)
            await _checkpointQueue.StopAsync().OnExecutor();
        if (_incomingSnapshotManager is not null)
            await _incomingSnapshotManager.StopAsync().OnExecutor();
    }

    /// <summary>Runs an action on the caller's thread, while no snapshot is being installed.</summary>
    public void RunUnderSnapshotInstallLock(Action work)
    {
        lock (_snapshotInstallLock)
            work();
    }

    /// <summary>Writes a checkpoint even if none is due. A full disk still postpones it.</summary>
    public Task CheckpointAsync()
    {
        TaskCompletionSource completion = new();
        if (_checkpointQueue is not null)
            _checkpointQueue.Add(completion);
        else
            EnqueueJob(new ApplyJob(default, () => Checkpoint([completion])));
        return completion.Task;
    }

    /// <summary>Empties the state machine between two batches. A failure stops the group, as in an installation.</summary>
    public Task DiscardStateAsync(Action discard)
    {
        TaskCompletionSource completion = new();
        RunBetweenBatches(() =>
        {
            lock (_checkpointLock)
            {
                _digestWorker?.DiscardSliceBeforeInstall();
                RunUnderSnapshotInstallLock(discard);
                _positions = ReadPositions(_machine.Applied, _appliedCommandBytes);
            }
            completion.SetResult();
        });
        return completion.Task;
    }

    /// <summary>Whether the commands since the last checkpoint are larger than that checkpoint. It does not call the state machine.</summary>
    /// <param name="assumedCheckpointBytes">The size of a checkpoint whose state machine reports none.</param>
    public bool HasOutgrownCheckpoint(long assumedCheckpointBytes)
    {
        MachinePositions positions = _positions;
        long checkpointBytes = positions.DurablePosition == LogPosition.Zero ? 0 : positions.CheckpointBytes ?? assumedCheckpointBytes;
        return Volatile.Read(ref _appliedCommandBytes) - positions.IncludedCommandBytes > checkpointBytes;
    }

    /// <summary>Schedules a checkpoint, unless one has just failed on a full disk.</summary>
    public void RequestCheckpoint()
    {
        if (IsCheckpointPostponed || Interlocked.Exchange(ref _isCheckpointQueued, 1) != 0)
            return;
        // A checkpoint may take long, so it never runs on the .NET thread pool.
        if (_checkpointQueue is null)
            EnqueueJob(new ApplyJob(default, Checkpoint));
        else
            _checkpointQueue.Add(null);
    }

    /// <summary>Runs an action between two batches.</summary>
    public void RunBetweenBatches(Action work) => EnqueueJob(new ApplyJob(default, work));

    /// <summary>Schedules what was committed, unless it can wait. The loop calls it in each round, and then wakes the apply threads.</summary>
    /// <param name="isNeededNow">Whether the member itself needs the entries applied.</param>
    /// <param name="hasDiskSpace">Whether the disk has space. Without it, even a quick command may block for a long time.</param>
    /// <returns>The work, not yet begun, if it is a single quick command.</returns>
    public IInlinableWorkItem? ScheduleOrReturnApplyWork(bool isNeededNow, bool hasDiskSpace)
    {
        bool canApplyInline = _canApplyInline && hasDiskSpace;
        _canApplyInline = false;
        if (!_batcher.TryClaimDueBatch(isNeededNow))
            return null;
        if (canApplyInline)
            return _jobs;
        _jobs.ScheduleWithoutWaking();
        return null;
    }

    void IApplySink.Apply(ReadOnlyMemory<Entry> entries)
    {
        _commitLatencyTracker.OnCommitted(entries.Span[^1].Index);
        long bytes = 0;
        foreach (Entry entry in entries.Span)
            bytes += entry.Payload.Length;
        bool wasIdle = _jobs.EnqueueWithoutScheduling(new ApplyJob(entries, null));
        _batcher.OnQueued(bytes, wasIdle);
        _canApplyInline = wasIdle && bytes <= InlineApplyBytesMax && entries.Span is [var onlyEntry] && CanApplyInline(onlyEntry);
    }

    ISnapshotSink? IApplySink.Receive(long fetch) =>
        _incomingSnapshotManager is null ? null : new SnapshotIntake(_incomingSnapshotManager.BeginNewFetch(), fetch, _postInput);

    void IApplySink.Install(LogPosition position, LogFormat format, bool hasState) => EnqueueJob(new ApplyJob(default, () =>
    {
        lock (_checkpointLock)
        {
            // First, because the machine waits for its open slices before it replaces its state.
            _digestWorker?.DiscardSliceBeforeInstall();
            if (hasState)
                RunUnderSnapshotInstallLock(_incomingSnapshotManager!.Install);
            _positions = ReadPositions(_machine.Applied, _appliedCommandBytes);
            _isHaltedForRepair = false;
            _applier.GoOnAfter(position.Index, format);
            _postInput(new MachineInstalledInput(DurablePosition) { Applied = hasState ? InitialPosition : null });
        }
    }));

    private bool CanApplyInline(Entry entry) =>
        _machine is IApplyHints hints && entry.Kind == EntryKind.Command
            && CommandEnvelopeCodec.TryReadHeader(entry.Payload.Span, out _, out _, out _)
        && hints.IsQuick(entry.Payload[CommandEnvelopeCodec.HeaderBytes..]);

    private void EnqueueJob(ApplyJob job)
    {
        _jobs.Add(job);
        _batcher.ApplyDelayedEntriesNow();
    }

    private async ValueTask ProcessJobsAsync(List<ApplyJob> jobs)
    {
        foreach (ApplyJob job in jobs)
        {
            if (job.Work is null)
                _collectedEntryPages.Add(job.Entries);
            if (job.Work is not null || _collectedEntryPages.Count == JobsPerBatchMax)
                await ApplyCollectedEntriesAsync().InPlace();
            job.Work?.Invoke();
        }
        await ApplyCollectedEntriesAsync().InPlace();
        if (_jobs.QueueLength > 0 || _isIdleWorkQueued || !RunIdleStep())
            return;
        _isIdleWorkQueued = true;
        EnqueueJob(new ApplyJob(default, OnIdle));
    }

    private bool RunIdleStep()
    {
        try
        {
            using (AmbientContext.EnterEmpty())
                return !_isHaltedForRepair && _machine.Idle();
        }
        catch (Exception e) when (IsRepairable(e))
        {
            _isHaltedForRepair = true;
            return false;
        }
    }

    private void OnIdle()
    {
        _isIdleWorkQueued = false;
        if (_machine.CheckpointDue)
            RequestCheckpoint();
    }

    // Adds the collected entries to the byte counts, and returns their number.
    private int CountAppliedEntries()
    {
        int entryCount = 0;
        foreach (ReadOnlyMemory<Entry> page in _collectedEntryPages)
        {
            (long payloadBytes, long commandBytes) = (0, 0);
            foreach (Entry entry in page.Span)
            {
                payloadBytes += entry.Payload.Length;
                // A witness gets commands without their payloads, and has no state to checkpoint.
                commandBytes += entry is { Kind: EntryKind.Command, Payload.IsEmpty: false } ? entry.SizeBytes : 0;
            }
            Volatile.Write(ref _appliedCommandBytes, _appliedCommandBytes + commandBytes);
            _host.AppliedBytes.Add(page.Length, payloadBytes, areApplicationCommands: _machine is not IStoreStateMachine);
            entryCount += page.Length;
        }
        return entryCount;
    }

    private async ValueTask ApplyCollectedEntriesAsync()
    {
        if (_collectedEntryPages.Count == 0)
            return;
        long startTimestamp = _metrics.GetStartTimestamp();
        AppliedInput? appliedInput = null;
        for (bool isRetry = false; appliedInput is null && !_isHaltedForRepair; isRetry = true)
        {
            try
            {
                appliedInput = isRetry ? _applier.ResumeAfterRejectedBatch(_collectedEntryPages) : _applier.Apply(_collectedEntryPages);
            }
            catch (RaftKvException e) when (e.InnerException is StorageFullException diskFullError && _diskSpaceGuard is { IsStopping: false })
            {
                await _diskSpaceGuard.WaitForSpaceAsync(diskFullError).InPlace();
            }
            catch (Exception e) when (IsRepairable(e))
            {
                _isHaltedForRepair = true;
                _applier.DiscardBatch();
            }
        }
        if (appliedInput is null)
        {
            _collectedEntryPages.Clear();
            return;
        }
        _metrics.RecordApply(CountAppliedEntries(), startTimestamp);
        _collectedEntryPages.Clear();
        // Check before posting the results: their receiver may stop the node, and a stopping queue accepts no more work.
        if (_machine.CheckpointDue)
            RequestCheckpoint();
        _postInput(appliedInput);
    }

    private void Checkpoint(List<TaskCompletionSource?> waiters)
    {
        Checkpoint();
        foreach (TaskCompletionSource? waiter in waiters)
            waiter?.SetResult();
    }

    private void Checkpoint()
    {
        try
        {
            lock (_checkpointLock)
            {
                long includedCommandBytes = Volatile.Read(ref _appliedCommandBytes);
                using (AmbientContext.EnterEmpty())
                    _machine.Checkpoint();
                _positions = ReadPositions(InitialPosition, includedCommandBytes);
                _postInput(new CheckpointedInput(DurablePosition));
            }
        }
        catch (StorageFullException e)
        {
            // The previous checkpoint is intact. The log still has all later entries, and is retained for longer.
            _checkpointPostponedAt.SetToNow(_host.Clock);
            NodeLog.CheckpointPutOff(_host.Logger, e.Message);
        }
        Volatile.Write(ref _isCheckpointQueued, 0);
    }

    private bool IsCheckpointPostponed => _checkpointPostponedAt.Elapsed(_host.Clock) < CheckpointRetryDelay;

    private MachinePositions ReadPositions(LogPosition initialPosition, long includedCommandBytes) =>
        new(initialPosition, _machine.Durable, _machine.LastCheckpointBytes, includedCommandBytes);

    // IncludedCommandBytes is the value that _appliedCommandBytes had when the last checkpoint began.
    private sealed record MachinePositions(
        LogPosition InitialPosition, LogPosition DurablePosition, long? CheckpointBytes, long IncludedCommandBytes);

    // A page of entries, or other work that runs after the pages queued before it.
    private readonly record struct ApplyJob(ReadOnlyMemory<Entry> Entries, Action? Work);
}
