using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Limits;
using RaftKv.Node.Persistence;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>
/// Writes the log of all groups on a dedicated thread. Everything that queues up during one flush goes into the next, which is group commit without a
/// timer. Votes and acknowledgements are sent from here, right after the flush that makes them durable.
/// </summary>
/// <remarks>
/// The queue holds Readys, whose size the host's <see cref="EntryMemoryLimiter"/> bounds, and at most one release and one snapshot installation per
/// group. A failed write ends the queue: nothing after it is acknowledged, and the host faults. A write that finds the disk full has changed nothing,
/// so it is retried until there is space. To the cores, that looks like a hung disk.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation source has neither a timer nor a handle to release.")]
internal sealed class LogWriteWorker
{
    // Limits one write, because a write copies its data.
    private const long WriteBytesMax = 8 * 1024 * 1024;

    // The interval between retries of a write that found the disk full.
    private static readonly TimeSpan DiskFullRetryDelay = TimeSpan.FromSeconds(0.5);

    private readonly ITransport _transport;
    private readonly NodeMetrics _metrics;
    private readonly SlowFlushLogger _slowFlushLogger;
    private readonly SerialBatchQueue<LogJob> _jobs;
    private readonly WalBatch _batch = new();
    private readonly List<GroupLogSink> _groupsInBatch = [];
    private readonly List<LogJob> _collectedReleases = [];
    private readonly TimeProvider _clock;
    private readonly Action<string?> _onDiskSpaceChanged;
    private volatile string? _diskFullReason;
    private readonly Executor _thread;
    private readonly CancellationTokenSource _stopCancellation = new();
    private readonly Action _appendAction;
    private readonly Action _reserveSpaceAction;
    private volatile TaskCompletionSource _diskFullSignal = new();

    // Owned by the loop.
    private bool _needsScheduling;

    public LogWriteWorker(
        Executor thread,
        WriteAheadLog log,
        ITransport transport,
        NodeMetrics metrics,
        SlowFlushLogger slowFlushLogger,
        CatchUpThrottle throttle,
        TimeProvider clock,
        Action<string?> onDiskSpaceChanged,
        Action<Exception> onError)
    {
        (_thread, _clock, _slowFlushLogger) = (thread, clock, slowFlushLogger);
        _onDiskSpaceChanged = onDiskSpaceChanged;
        _appendAction = () =>
        {
            slowFlushLogger.OnFlushStarted();
            log.Append(_batch);
        };
        _reserveSpaceAction = () => ReserveSegmentSpace(log);
        Throttle = throttle;
        _metrics = metrics;
        _transport = transport;
        _jobs = new SerialBatchQueue<LogJob>(thread, ProcessJobsAsync, onError);
    }

    /// <summary>Throttles reads for lagging members.</summary>
    public CatchUpThrottle Throttle { get; }

    /// <summary>Runs an action that posts inputs for several groups, so that the loop handles them in one round.</summary>
    public required Action<Action> PostTogether { private get; init; }

    /// <summary>How many jobs wait.</summary>
    public int QueueLength => _jobs.QueueLength;

    /// <summary>Whether a write is waiting for disk space.</summary>
    public bool IsDiskFull => _diskFullSignal.Task.IsCompleted;

    /// <summary>The error of the write that is waiting for disk space, or null if none is.</summary>
    public string? DiskFullReason => IsDiskFull ? _diskFullReason : null;

    public Task StopAsync()
    {
        _stopCancellation.Cancel();
        return _jobs.StopAsync();
    }

    /// <summary>Queues a Ready for writing. Called by the loop, which then calls <see cref="StartQueuedWrites"/>.</summary>
    public void EnqueueWrite(GroupLogSink groupSink, Ready ready) =>
        _needsScheduling |= _jobs.EnqueueWithoutScheduling(new LogJob(groupSink, ready, null));

    /// <summary>
    /// Starts writing what <see cref="EnqueueWrite"/> has queued. The loop calls it after sending the messages that do not wait for the disk. The
    /// woken thread may take the loop's CPU, and followers would otherwise get their entries only after the leader's own write.
    /// </summary>
    public void StartQueuedWrites()
    {
        if (!_needsScheduling)
            return;
        _needsScheduling = false;
        _jobs.Schedule();
    }

    /// <summary>Queues a write that stores a new group's initial state, if no Ready has done so. It shares the flush of the Readys.</summary>
    public void EnqueueInitialState(GroupLogSink groupSink) => _jobs.Add(new LogJob(groupSink, null, null, IsInitialState: true));

    /// <summary>Queues the release of a group's entries, to run after all earlier jobs. Consecutive releases share a flush.</summary>
    public void EnqueueRelease(GroupLogSink groupSink, LogIndex through) => _jobs.Add(new LogJob(groupSink, null, null, through));

    /// <summary>Queues other work on a group's log, to run after all earlier jobs.</summary>
    public void Enqueue(GroupLogSink groupSink, Action work) => _jobs.Add(new LogJob(groupSink, null, work));

    /// <summary>Queues work on the whole log, to run after all earlier jobs.</summary>
    public void Enqueue(Action work) => _jobs.Add(new LogJob(null!, null, work));

    /// <summary>Queues the change of a marker file. It runs after all earlier jobs, and is durable before any later job begins.</summary>
    public void EnqueueMarker(Action write) => _jobs.Add(new LogJob(null!, null, write, PrecedesLaterWrites: true));

    /// <summary>Tries again to reserve space for future segments; see <see cref="WriteAheadLog.LookForRoom"/>.</summary>
    public void ReserveSegmentSpace() => Enqueue(_reserveSpaceAction);

    /// <summary>Completes when all earlier jobs have finished, the queue has ended, or a write is waiting for disk space.</summary>
    /// <param name="groupSink">The group.</param>
    /// <param name="writesDoneTask">Completes only when all earlier jobs have finished.</param>
    public Task DrainAsync(GroupLogSink groupSink, out Task writesDoneTask)
    {
        TaskCompletionSource drainCompletion = new();
        Enqueue(groupSink, drainCompletion.SetResult);
        writesDoneTask = drainCompletion.Task;
        return InPlaceTask.WhenAny(writesDoneTask, _jobs.Completion, _diskFullSignal.Task);
    }

    // A full disk is ignored here, because the next write reports it and waits.
    private static void ReserveSegmentSpace(WriteAheadLog log)
    {
        try
        {
            log.LookForRoom();
        }
        catch (StorageFullException)
        {
            return;
        }
    }

    private async ValueTask ProcessJobsAsync(List<LogJob> jobs)
    {
        for (int start = 0, end; start < jobs.Count; start = end)
        {
            int marker = jobs.FindIndex(start, static job => job.PrecedesLaterWrites);
            end = marker < 0 ? jobs.Count : marker + 1;
            await ProcessRangeAsync(jobs, start, end).InPlace();
        }
    }

    // The writes come first, so that they share a flush.
    private async ValueTask ProcessRangeAsync(List<LogJob> jobs, int start, int end)
    {
        long batchBytes = 0;
        for (int i = start; i < end; i++)
        {
            LogJob job = jobs[i];
            if (job is { Ready: null, IsInitialState: false })
                continue;
            if (job.GroupSink.AddToBatch(job.Ready))
                _groupsInBatch.Add(job.GroupSink);
            batchBytes += job.Ready?.Persist?.Bytes ?? 0;
            if (batchBytes < WriteBytesMax)
                continue;
            await WriteReadyBatchAsync().InPlace();
            batchBytes = 0;
        }
        if (_groupsInBatch.Count > 0)
            await WriteReadyBatchAsync().InPlace();
        for (int i = start; i < end; i++)
        {
            LogJob job = jobs[i];
            if (job.ReleaseThrough != LogIndex.Zero)
                _collectedReleases.Add(job);
            if (job.Work is null)
                continue;
            if (_collectedReleases.Count > 0)
                await RetryWhileDiskFullAsync(ReleaseCollectedEntries).InPlace();
            await RetryWhileDiskFullAsync(job.Work).InPlace();
        }
        if (_collectedReleases.Count > 0)
            await RetryWhileDiskFullAsync(ReleaseCollectedEntries).InPlace();
    }

    private void ReleaseCollectedEntries()
    {
        EntryStore.ReleaseTogether(_collectedReleases.Select(static job => (job.GroupSink.EntryStore, job.ReleaseThrough)));
        foreach (LogJob job in _collectedReleases)
            job.GroupSink.OnReleased();
        _collectedReleases.Clear();
    }

    // An operation that finds the disk full has had no effect, so it is safe to retry from the start.
    private async ValueTask RetryWhileDiskFullAsync(Action write)
    {
        while (true)
        {
            try
            {
                write();
                break;
            }
            catch (StorageFullException e) when (!_stopCancellation.IsCancellationRequested)
            {
                _diskFullReason = e.Message;
                if (_diskFullSignal.TrySetResult())
                    _onDiskSpaceChanged(e.Message);
                await _thread.PauseAsync(DiskFullRetryDelay, _clock, _stopCancellation.Token).InPlace();
            }
        }
        if (!IsDiskFull)
            return;
        _diskFullSignal = new TaskCompletionSource();
        _onDiskSpaceChanged(null);
    }

    private async ValueTask WriteReadyBatchAsync()
    {
        _batch.Clear();
        foreach (GroupLogSink groupSink in _groupsInBatch)
            groupSink.StageIntoWalBatch(_batch);
        long startTimestamp = _metrics.GetStartTimestamp();
        await RetryWhileDiskFullAsync(_appendAction).InPlace();
        if (!_batch.IsEmpty)
            await _thread.WaitForSimulatedFlushAsync(_batch.Bytes).InPlace();
        _slowFlushLogger.OnFlushCompleted();
        _metrics.RecordLogWrite(_batch.Bytes, startTimestamp);
        Throttle.RecordWrite(_batch.Bytes);
        foreach (GroupLogSink groupSink in _groupsInBatch)
            groupSink.SendAfterPersist(_transport);
        _transport.Flush();
        if (_groupsInBatch.Count > 1)
            PostTogether(NotifyGroupsInBatch);
        else
            NotifyGroupsInBatch();
        _groupsInBatch.Clear();
    }

    private void NotifyGroupsInBatch()
    {
        foreach (GroupLogSink groupSink in _groupsInBatch)
            groupSink.OnWriteDurable();
    }

    // A Ready or an initial state to write, or a release or other work that runs after the writes queued before it.
    private readonly record struct LogJob(
        GroupLogSink GroupSink, Ready? Ready, Action? Work, LogIndex ReleaseThrough = default, bool IsInitialState = false,
        bool PrecedesLaterWrites = false);
}
