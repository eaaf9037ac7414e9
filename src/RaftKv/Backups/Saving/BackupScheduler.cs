using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage;

namespace RaftKv.Backups;

/// <summary>Schedules backups while this member is the leader, and cancels those that hang. Reports the backup status on any member.</summary>
internal sealed class BackupScheduler : IDisposable
{
    private const int IntervalsUntilOverdue = 3;
    private const string GapMessage = "The backups have a gap, so the newest state cannot be restored until a new full backup is complete.";

    private static readonly TimeSpan TickIntervalMax = TimeSpan.FromMilliseconds(250);

    // A new cluster accepts writes shortly before it activates the format that backups need. The final backup waits this long for the format.
    private static readonly TimeSpan FormatActivationWaitMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FormatPollInterval = TimeSpan.FromMilliseconds(20);

    // How long Dispose waits for the job threads to close their files. A thread that hangs in the target is abandoned.
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    // Limits how often this member steps down. Otherwise leadership would rotate endlessly if several stores are damaged.
    private static readonly TimeSpan StepDownIntervalMin = TimeSpan.FromMinutes(10);

    // How long a start waits for the target. If that is too short, the first round repeats the checks.
    private static readonly TimeSpan StartCheckTimeMax = TimeSpan.FromSeconds(3);

    private readonly IStoreNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreReader _reader;
    private readonly BackupSettings _settings;
    private readonly BlockingJobRunner _jobRunner;
    private readonly Func<BackupWriter> _createWriter;
    private readonly BackupKeyMismatchMonitor _keyMismatchMonitor;
    private readonly MissingBackupFolderPolicy _missingFolderPolicy;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private OlderCopyGuard _olderCopyGuard;
    private BackupWriter? _writer;
    private BackupJob? _roundJob;
    private BackupJob? _finalRoundJob;
    private (DateTimeOffset? LastGood, long SeenAt) _lastObservedSuccess;
    private Task _jobCancellationTask = Task.CompletedTask;
    private long? _steppedDownAt;
    private bool _isRoundRequested;
    private bool _isClosed;
    private volatile bool _wasLastLeader;
    private bool _hasCheckedForUnsaved;
    private (long Revision, long Since)? _compactionDelay;
    private long? _savedRevisionAtCompactionWarning;
    private long? _leadingSince;
    private bool _isOverdueReported;
    private volatile BackupState _lastKnownState = new();

    // The last gap of an earlier writer. A writer lasts only for one term.
    private volatile string? _earlierGap;

    public BackupScheduler(IStoreNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings)
    {
        (_node, _machine, _reader, _settings, _lastObservedSuccess) = (node, machine, reader, settings, (null, settings.MonotonicTimestamp));
        _jobRunner = new BlockingJobRunner(node.Time);
        _keyMismatchMonitor = new BackupKeyMismatchMonitor(node, settings, _jobRunner, RefreshState);
        _missingFolderPolicy = new MissingBackupFolderPolicy(settings, node.Time);
        _olderCopyGuard = new OlderCopyGuard(settings, _missingFolderPolicy, _jobRunner);
        _createWriter = () => new BackupWriter(node, machine, reader, records, settings, _jobRunner, _missingFolderPolicy);
        TimeSpan period = settings.Interval / 2 < TickIntervalMax ? settings.Interval / 2 : TickIntervalMax;
        _timer = node.Time.CreateTimer(static self => ((BackupScheduler)self!).OnTimer(), this, period, period);
    }

    public BackupStatus Status
    {
        get
        {
            BackupState state = RefreshState();
            TimeSpan age = TimeSinceLastSuccess(state);
            bool isOverdue = age > OverdueAge;
            return new BackupStatus
            {
                LastGood = state.LastSuccessTime,
                Revision = state.LastSuccessRevision,
                Age = age,
                IsOverdue = isOverdue,
                Failure = isOverdue && _node.Status is { Raft.Configuration.Identity: 0, StopReason: null } && _node.Leader is not null
                    ? "The cluster's format is too old for backups: upgrade all members, and activate the format."
                    : state.Failure
                        ?? _keyMismatchMonitor.FindMismatch(state)
                        ?? (state is { LastFullBackup: null, LastSuccessTime: not null } ? GapMessage : null),
                FailedAt = state.FailedAt,
                LastGap = Volatile.Read(ref _writer)?.LastGap ?? _earlierGap,
                PruningFailure = Volatile.Read(ref _writer)?.Pruner.Failure,
            };
        }
    }

    /// <inheritdoc cref="BackupOptions.Timeout"/>
    public TimeSpan Timeout => _settings.Timeout;

    /// <summary>The round that is running on this member, or null.</summary>
    public BackupJob? RunningRound
    {
        get
        {
            lock (_lock)
                return _roundJob is { Completion.IsCompleted: false } job ? job : null;
        }
    }

    private TimeSpan OverdueAge => (IntervalsUntilOverdue * _settings.Interval) + _settings.Timeout;

    /// <summary>Checks the target before the store serves. A target that fails or hangs does not prevent the start.</summary>
    /// <param name="node">The member, which is running but may not be open for requests yet.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">The directory is an older copy (<see cref="OlderCopyGuard"/>).</exception>
    public async Task CheckTargetAtStartAsync(ILocalRaftNode node, CancellationToken cancellationToken)
    {
        // A start that has failed can be repeated, and then decides again.
        _olderCopyGuard = new OlderCopyGuard(_settings, _missingFolderPolicy, _jobRunner);
        StoreReader reader = new(_machine, node);
        BackupJob job = new(_settings.Target, _settings.EncryptionKeys, reader, _jobRunner);
        job.Start(() => CheckTargetAsync(node, reader, job));
        await job.Completion!.WhenEnded().OrTimedOut(StartCheckTimeMax, _jobRunner.Scheduler, cancellationToken).WhenEnded().InPlace();
        if (job.Completion is { IsCompletedSuccessfully: false })
        {
            job.CloseView();
            _ = _jobRunner.Run(() =>
            {
                job.Cancel();
                return WaitForJobsAsync([job]);
            });
        }
        cancellationToken.ThrowIfCancellationRequested();
        if (_olderCopyGuard.Refusal is { } refusal)
            throw refusal;
    }

    /// <summary>Makes a round due now, if this member is the leader.</summary>
    public void RequestImmediateBackup()
    {
        lock (_lock)
            _isRoundRequested = true;
    }

    /// <summary>Describes what the erasure at a revision means for the backups.</summary>
    public BackupErasure DescribeErasure(BackupState state, long erasureRevision)
    {
        bool isErasureSaved = erasureRevision > 0 && state.ErasedRevision >= erasureRevision;
        // The retention drops the older files once it has Keep newer scheduled backups.
        long backupsUntilPruned = _settings.FullBackupsToKeep - (state.FullBackupGeneration - state.LastGenerationBeforeErasure);
        double prunedAtTicks = _settings.WallClockNow.UtcTicks
            + ((double)backupsUntilPruned * _settings.FullBackupInterval.Ticks) - state.LeaderTimeSinceFullBackup.Ticks;
        DateTimeOffset prunedAt = new((long)Math.Clamp(prunedAtTicks, 0, DateTimeOffset.MaxValue.UtcTicks - TimeSpan.TicksPerDay), TimeSpan.Zero);
        return new BackupErasure { IsSaved = isErasureSaved, Failure = state.Failure, OlderPrunedAt = isErasureSaved ? prunedAt : null };
    }

    /// <summary>
    /// Returns the revision up to which a due compaction may proceed. Revisions that are not backed up yet are kept, unless the backup fails or times
    /// out.
    /// </summary>
    public long LimitCompactionRevision(long dueRevision)
    {
        lock (_lock)
        {
            long savedRevision = _lastKnownState.LastChangeFile?.Revision ?? 0;
            if (dueRevision <= savedRevision || _lastKnownState.Failure is not null)
            {
                _compactionDelay = null;
                WarnOfUnsavedCompaction(savedRevision, dueRevision);
                return dueRevision;
            }
            _isRoundRequested = true;
            if (_compactionDelay?.Revision != savedRevision)
                _compactionDelay = (savedRevision, _node.Time.GetTimestamp());
            TimeSpan delay = _node.Time.GetElapsedTime(_compactionDelay.Value.Since);
            if (delay >= _settings.Timeout / 2)
                WarnOfUnsavedCompaction(savedRevision, dueRevision);
            return delay < _settings.Timeout ? savedRevision : dueRevision;
        }
    }

    /// <summary>Saves the remaining changes if this member is the leader, and stops scheduling backups.</summary>
    /// <param name="timeout">How long to wait for the final backup.</param>
    public async Task SaveFinalBackupAsync(TimeSpan timeout)
    {
        long startTimestamp = _node.Time.GetTimestamp();
        TimeSpan formatWaitMax = FormatActivationWaitMax < timeout / 2 ? FormatActivationWaitMax : timeout / 2;
        while (_node.Status is { StopReason: null, Raft.Role: Role.Leader } currentStatus && !IsBackupLeader(currentStatus)
            && _node.Time.GetElapsedTime(startTimestamp) < formatWaitMax)
            await InPlaceTask.Delay(FormatPollInterval, _node.Time).InPlace();
        // The leadership can move away and back between two ticks of the timer. No round may start before the canceled jobs have ended.
        Task cancellationTask;
        lock (_lock)
        {
            if (!_isClosed && _node.Status is var leaderStatus && IsBackupLeader(leaderStatus))
                CancelWriterIfDeposed(leaderStatus);
            cancellationTask = _jobCancellationTask;
        }
        if (IsBackupLeader(_node.Status) && !cancellationTask.IsCompleted)
            await InPlaceTask.WhenAny(cancellationTask, InPlaceTask.Delay(RemainingTime(), _node.Time)).InPlace();
        RaftNodeStatus status = _node.Status;
        TrackLeader(status);
        lock (_lock)
        {
            if (!_isClosed && IsBackupLeader(status) && _jobCancellationTask.IsCompleted && (_writer is null || _writer.Term == status.Raft.Term))
            {
                BackupWriter writer = _writer ??= _createWriter();
                (BackupJob job, Task? previousRoundTask) = (_finalRoundJob = writer.NewJob(), _roundJob?.Completion);
                job.Start(() => RunFinalRoundAsync(writer, job, previousRoundTask));
            }
            _isClosed = true;
        }
        try
        {
            await (_finalRoundJob?.Completion ?? Task.CompletedTask).OrTimedOut(RemainingTime(), _node.Time).InPlace();
        }
        catch (TimeoutException)
        {
            // WarnIfUnsaved reports the missing revisions, unless another leader takes over.
        }
        RefreshState();

        TimeSpan RemainingTime() => TimeSpan.FromTicks(Math.Max(0, (timeout - _node.Time.GetElapsedTime(startTimestamp)).Ticks));
    }

    /// <summary>Called after the member has stopped. Warns if it was the last leader, and has not saved its newest writes.</summary>
    public void WarnIfUnsaved()
    {
        // A host disposes the store several times.
        if (Interlocked.Exchange(ref _hasCheckedForUnsaved, true))
            return;
        RaftNodeStatus status = _node.Status;
        TrackLeader(status);
        // Without a quorum, a file can be saved but not recorded in the backup state. A restore still finds it.
        long savedRevision = Math.Max(Math.Max(1, _lastKnownState.LastSuccessRevision), _writer?.NewestRestorableRevision ?? 0);
        // A follower may have acknowledged reported entries that this member could not commit any more. Most entries make one revision.
        long revision = _machine.RevisionSignal.Revision + status.UncommittedReportedCount;
        if (_wasLastLeader && _olderCopyGuard.Refusal is null && revision > savedRevision)
            BackupLog.LastUnsaved(_settings.Logger, status.NodeId, savedRevision + 1, revision);
    }

    public void Dispose()
    {
        _timer.Dispose();
        _keyMismatchMonitor.Dispose();
        Task jobsEndedTask;
        lock (_lock)
        {
            _isClosed = true;
            jobsEndedTask = CancelJobs(_writer, null);
        }
        _jobRunner.Scheduler.BlockUntilCompleted(jobsEndedTask.OrTimedOut(StopTimeout, _jobRunner.Scheduler));
        // The store closes next, so release the views even of jobs that are still running.
        foreach (BackupJob job in JobsOf(_writer))
            job.CloseView();
    }

    private static bool IsBackupLeader(RaftNodeStatus status) =>
        status is { TermIfLeader: not null, Raft.Configuration.Identity: not 0 } && MachineFormat.HasRecords(status.ActiveFormat.Machine);

    private static void Cancel(IEnumerable<BackupJob> jobs)
    {
        foreach (BackupJob job in jobs)
            job.Cancel();
    }

    // Returns the larger of the age by timestamp and the time since this member first saw the backup. Otherwise a leader with a fast clock could hide
    // that backups have stopped.
    private TimeSpan TimeSinceLastSuccess(BackupState state)
    {
        lock (_lock)
        {
            long now = _settings.MonotonicTimestamp;
            if (_lastObservedSuccess.LastGood != state.LastSuccessTime)
                _lastObservedSuccess = (state.LastSuccessTime, now);
            TimeSpan monotonicAge = _settings.ElapsedBetween(_lastObservedSuccess.SeenAt, now);
            return _settings.WallClockNow - state.LastSuccessTime is { } wallClockAge && wallClockAge > monotonicAge ? wallClockAge : monotonicAge;
        }
    }

    private BackupState RefreshState()
    {
        try
        {
            return _lastKnownState = _reader.Read(BackupState.Read);
        }
        catch (RaftKvException)
        {
            // The member is not open, has stopped, or is being rebuilt. Report the last known state, whose age keeps growing.
            return _lastKnownState;
        }
    }

    // Runs on the timer's thread, so it must not block.
    private void OnTimer()
    {
        RaftNodeStatus status = _node.Status;
        TrackLeader(status);
        bool isLeader = IsBackupLeader(status);
        lock (_lock)
        {
            if (_isClosed)
                return;
            CancelWriterIfDeposed(status);
            WarnIfOverdue(status);
            // Start no new job while a canceled one still hangs in the target. Otherwise hung threads would accumulate.
            if (!isLeader || !_jobCancellationTask.IsCompleted)
                return;
            _isRoundRequested |= _writer is null;
            BackupWriter writer = _writer ??= _createWriter();
            if (HasStalled(writer))
            {
                _jobCancellationTask = CancelJobs(writer, $"{_settings.Target} made no progress for {_settings.Timeout}.");
                _writer = null;
            }
            else if (_roundJob is not { Completion.IsCompleted: false } && (_isRoundRequested || IsRoundDue(writer)))
            {
                BackupJob job = writer.NewJob();
                (_roundJob, _isRoundRequested) = (job, false);
                job.Start(() => RunRoundAsync(writer, job, isFinalRound: false));
            }
        }
    }

    // The caller holds the lock.
    private void CancelWriterIfDeposed(RaftNodeStatus status)
    {
        if (_writer is null || (IsBackupLeader(status) && _writer.Term == status.Raft.Term))
            return;
        _jobCancellationTask = Task.WhenAll(_jobCancellationTask, CancelJobs(_writer, null));
        _writer = null;
    }

    // Warns once until the backups make progress. The caller holds the lock.
    private void WarnOfUnsavedCompaction(long savedRevision, long dueRevision)
    {
        if (dueRevision <= savedRevision || _savedRevisionAtCompactionWarning == savedRevision)
            return;
        _savedRevisionAtCompactionWarning = savedRevision;
        BackupLog.CompactsUnsaved(_settings.Logger, _node.Status.NodeId, dueRevision, _settings.Target.ToString());
    }

    // A new leader first gets time for a backup of its own, because the last one is old after any downtime. The caller holds the lock.
    private void WarnIfOverdue(RaftNodeStatus status)
    {
        _leadingSince = status.TermIfLeader is null ? null : _leadingSince ?? _node.Time.GetTimestamp();
        bool isOverdue = _leadingSince is { } leadingSince && TimeSinceLastSuccess(_lastKnownState) > OverdueAge
            && _node.Time.GetElapsedTime(leadingSince) > OverdueAge;
        if (isOverdue && !_isOverdueReported)
            BackupLog.Overdue(_settings.Logger, status.NodeId, _settings.Target.ToString(), OverdueAge);
        _isOverdueReported = isOverdue;
    }

    private void TrackLeader(RaftNodeStatus status)
    {
        if (status.Raft.Leader != NodeId.None)
            _wasLastLeader = status.Raft.Leader == status.NodeId;
    }

    private bool IsRoundDue(BackupWriter writer) =>
        _roundJob is not { } lastRoundJob || lastRoundJob.Elapsed >= _settings.Interval
            || _missingFolderPolicy.IsRetryDue(_lastKnownState, lastRoundJob.Elapsed)
            || (writer.FullBackupJob is { Completion.IsCompleted: true } && _lastKnownState.Failure is null);

    // A deletion that hangs is reported by the pruner, and does not fail the backup.
    private bool HasStalled(BackupWriter writer) => Array.Exists(
        JobsOf(writer), job => job != writer.Pruner.Job && job.Completion is { IsCompleted: false } && job.TimeSinceProgress > _settings.Timeout);

    private BackupJob[] JobsOf(BackupWriter? writer) =>
        [.. ((BackupJob?[])[_roundJob, _finalRoundJob]).OfType<BackupJob>(), .. writer?.BackgroundJobs ?? []];

    // Cancels the writer's jobs, and completes when their threads have exited. Cancellation runs the target's callbacks, so it gets its own thread.
    private Task CancelJobs(BackupWriter? writer, string? failure)
    {
        BackupJob[] jobs = JobsOf(writer);
        return writer is null ? _jobCancellationTask : _jobRunner.Run(async () =>
        {
            Cancel(jobs);
            if (failure is not null)
                await RecordFailureAsync(writer, failure).InPlace();
            await WaitForJobsAsync(jobs).InPlace();
            // A round may have started a job meanwhile.
            Cancel(writer.BackgroundJobs);
            await WaitForJobsAsync(writer.BackgroundJobs).InPlace();
        });
    }

    // Waits for the jobs, and ignores their failures.
    private async Task WaitForJobsAsync(IEnumerable<BackupJob> jobs)
    {
        foreach (BackupJob job in jobs)
        {
            await _jobRunner.Wait((job.Completion ?? Task.CompletedTask).WhenEnded());
            _ = job.Completion?.Exception;
        }
    }

    private async Task RunFinalRoundAsync(BackupWriter writer, BackupJob job, Task? previousRoundTask)
    {
        await _jobRunner.Wait(previousRoundTask ?? Task.CompletedTask);
        await RunRoundAsync(writer, job, isFinalRound: true).InPlace();
        // Changes can only be restored on top of a full backup, so wait for it. Try twice, because a compaction may leave a new gap while it runs.
        for (int attempt = 0; attempt < 2 && writer.FullBackupJob is { } fullBackupJob && !job.IsCancelled && !IsCompactedHistorySaved(); attempt++)
        {
            await WaitForJobsAsync([fullBackupJob]).InPlace();
            await RunRoundAsync(writer, job, isFinalRound: true).InPlace();
        }

        bool IsCompactedHistorySaved() =>
            _lastKnownState is { LastFullBackup: not null, LastChangeFile: { } lastChangeFile }
                && lastChangeFile.Revision >= _machine.Store.CompactedRevision;
    }

    private async Task CheckTargetAsync(ILocalRaftNode node, StoreReader reader, BackupJob job)
    {
        TraceSuppressor.Suppress();
        _missingFolderPolicy.CreateFolderIfNew(node.RootDirectory);
        await _olderCopyGuard.CheckAsync(node, reader, job).InPlace();
    }

    private async Task RunRoundAsync(BackupWriter writer, BackupJob job, bool isFinalRound)
    {
        TraceSuppressor.Suppress();
        bool isStoreDamaged;
        try
        {
            if (_node.ConcreteNode is { } node)
                await CheckTargetAsync(node, _reader, job).InPlace();
            _lastKnownState = await writer.RunRoundAsync(job, isFinalRound).InPlace();
            (isStoreDamaged, _earlierGap) = (writer.HasFoundStoreDamage, writer.LastGap ?? _earlierGap);
        }
        catch (Exception e)
        {
            isStoreDamaged = e is RaftKvException { Error: RaftKvError.Storage, InnerException: StorageCorruptException or StorageIoException };
            // The target may be application code, so catch everything. Cluster failures are not recorded: requests report them, and the backup's age
            // grows.
            if (!job.IsCancelled && e is not RaftKvException { Error: not RaftKvError.Storage })
                await RecordFailureAsync(writer, e.Message).InPlace();
        }
        if (isStoreDamaged && !isFinalRound)
            await StepDownAsync().InPlace();
    }

    // Hands leadership to another member. The node can repair a damaged page, but a device that fails reads would fail every backup on this member.
    private async Task StepDownAsync()
    {
        if (_steppedDownAt is { } steppedDownAt && _node.Time.GetElapsedTime(steppedDownAt) < StepDownIntervalMin)
            return;
        _steppedDownAt = _node.Time.GetTimestamp();
        try
        {
            await _jobRunner.Wait(_node.TransferLeadershipAsync());
        }
        catch (RaftKvException)
        {
            // No other member can take over now. The damage is logged, and the backup is reported as overdue.
        }
    }

    private async Task RecordFailureAsync(BackupWriter writer, string failure)
    {
        TraceSuppressor.Suppress();
        try
        {
            _lastKnownState = await writer.RecordFailureAsync(failure).InPlace();
        }
        catch (RaftKvException)
        {
            // The failure is already logged, and the next round will report it again.
        }
    }
}
