using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Backups;

/// <summary>
/// Saves backups in rounds during one term of this member's leadership. Each round continues from the last file in <see cref="BackupState"/>, and
/// then records its own file there. If another leader has taken over meanwhile, the new file remains an unused side branch.
/// </summary>
internal sealed class BackupWriter
{
    // An audit lists the target. Audits are less frequent the more files the target has, and least frequent while the store is idle.
    private const int RoundsPerTargetAuditMax = 60;
    private const int ListedFilesPerRound = 100;

    private const int FileChecksPerBusyRound = 16;
    private const int FileChecksPerIdleAudit = 4;

    // After a full backup, wait four times its duration. Repeated failures or gaps then use at most a fifth of the time.
    private const int FullBackupCooldownFactor = 4;

    private const int FailureMessageLengthMax = 300;

    private static readonly TimeSpan IdleAuditPauseMax = TimeSpan.FromMinutes(10);

    // The first round of a term adds one interval, up to this limit, to LeaderTimeSinceFullBackup. Otherwise short-lived processes would never reach
    // a full backup.
    private static readonly TimeSpan FirstRoundAgeIncrementMax = TimeSpan.FromSeconds(10);

    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreReader _reader;
    private readonly BackupSettings _settings;
    private readonly BlockingJobRunner _jobRunner;
    private readonly BackupStateRepository _stateRepository;
    private readonly BackupFileChecker _fileChecker;
    private readonly MissingBackupFolderPolicy _missingFolderPolicy;
    private volatile FullBackupUpload? _fullBackup;

    // A full backup that is verified but not yet recorded in the backup state.
    private FullBackupUpload? _verifiedFullBackup;
    private long? _stateRecordedAt;
    private int _roundsSinceAudit = RoundsPerTargetAuditMax;
    private int _roundsPerBusyAudit;
    private bool _hasSavedInLastRound;
    private (long Since, TimeSpan Time) _fullBackupCooldown;
    private string? _fullBackupFailure;
    private string? _unrecordedFailure;

    public BackupWriter(
        IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings, BlockingJobRunner jobRunner,
        MissingBackupFolderPolicy missingFolder)
    {
        (_node, _machine, _reader, _settings, _jobRunner, _missingFolderPolicy) = (node, machine, reader, settings, jobRunner, missingFolder);
        _stateRepository = new BackupStateRepository(node, reader, records, settings, jobRunner);
        _fileChecker = new BackupFileChecker(settings, NewJob, node.Time);
        Pruner = new BackupPruner(settings, NewJob, node.Time, Self);
    }

    public Term Term => _stateRepository.Term;

    /// <summary>The full backup that is running, or that has ended since the last round.</summary>
    public BackupJob? FullBackupJob => _fullBackup?.Job;

    /// <summary>The jobs that run concurrently with the rounds.</summary>
    public IEnumerable<BackupJob> BackgroundJobs => ((BackupJob?[])[FullBackupJob, _fileChecker.Job, Pruner.Job]).OfType<BackupJob>();

    public BackupPruner Pruner { get; }

    /// <summary>Whether the last full backup found this member's store damaged.</summary>
    public bool HasFoundStoreDamage { get; private set; }

    /// <summary>The newest revision that this leader knows to be restorable, even if that could not be recorded.</summary>
    public long NewestRestorableRevision { get; private set; }

    private NodeId Self => _node.Status.NodeId;

    private bool IsCompressionEnabled => MachineFormat.CompressesSnapshots(_node.Status.ActiveFormat.Machine);

    public BackupJob NewJob() => new(_settings.Target, _settings.EncryptionKeys, _reader, _jobRunner);

    /// <summary>Saves what has changed, and begins a full backup if one is due.</summary>
    /// <param name="job">The job that runs the round.</param>
    /// <param name="isFinalRound">Whether the member is stopping. If so, the round does only what is needed to restore the newest state.</param>
    /// <returns>The recorded backup state after the round.</returns>
    public async Task<BackupState> RunRoundAsync(BackupJob job, bool isFinalRound)
    {
        DateTimeOffset startedAt = _settings.WallClockNow;
        // The last round skips the read barrier, because the other members may be stopping too. That is safe once this leader has committed in its
        // term: it then has every write that it acknowledged.
        if (!isFinalRound || _stateRecordedAt is null)
            await _jobRunner.Wait(_node.ReadBarrierAsync());
        try
        {
            BackupState stateBefore = await _stateRepository.ReadOrStartHistoryAsync().InPlace();
            long timestamp = _settings.MonotonicTimestamp;
            BackupState state = CollectFileCheckResult(
                CollectFullBackupResult(
                    AdvanceFullBackupAge(await BackupEncryptionKeyValidator.SwitchToCurrentKeyAsync(
                        stateBefore, _settings.EncryptionKeys, job).InPlace(), timestamp)));
            bool isBusy = _hasSavedInLastRound || state.LastChangeFile?.Revision != _reader.WithPinnedStore(static store => store.Revision);
            BackupTargetAuditor? audit = null;
            if (await IsAuditDueAsync(job, state, isBusy, isFinalRound).InPlace())
                (state, audit) = await AuditTargetAsync(job, state, isFinalRound).InPlace();
            state = await SaveAsync(job, state, audit, startedAt, isFinalRound).InPlace();
            NewestRestorableRevision = state.LastSuccessRevision;
            if (isFinalRound && (state.LastChangeFile, state.LastFullBackup) == (stateBefore.LastChangeFile, stateBefore.LastFullBackup))
                return stateBefore;
            state = await _stateRepository.WriteAsync(
                state with { Failure = _fullBackupFailure, FailedAt = _fullBackupFailure is null ? null : startedAt }).InPlace();
            (_stateRecordedAt, _verifiedFullBackup) = (timestamp, null);
            if (state.EncryptionKeyId != stateBefore.EncryptionKeyId && (stateBefore.LastChangeFile is not null || stateBefore.EncryptionKeyId != 0))
                BackupLog.Gap(
                    _settings.Logger, Self, BackupEncryptionKeyValidator.DescribeChange(stateBefore.EncryptionKeyId, state.EncryptionKeyId));
            if (_fullBackup is { Job.Completion: null } dueFullBackup)
                dueFullBackup.Start();
            if (audit is not null && !isFinalRound)
                Pruner.StartPruningIfDue(audit.History, state);
            if ((isBusy || audit is not null) && !isFinalRound)
                _fileChecker.StartCheckJob(isBusy ? FileChecksPerBusyRound : FileChecksPerIdleAudit);
            return state;
        }
        catch
        {
            _roundsSinceAudit = RoundsPerTargetAuditMax;
            throw;
        }
        finally
        {
            // Discard a full backup that was not started. It is useless unless its first change file is recorded.
            if (_fullBackup is { Job.Completion: null } unstartedFullBackup)
            {
                unstartedFullBackup.Job.CloseView();
                _fullBackup = null;
            }
        }
    }

    /// <summary>Records a backup failure, so that all members report it.</summary>
    /// <exception cref="RaftKvException">The report cannot be committed.</exception>
    public Task<BackupState> RecordFailureAsync(string failure)
    {
        BackupState state;
        try
        {
            state = _reader.Read(BackupState.Read);
        }
        catch (RaftKvException unreadable) when (unreadable.Error == RaftKvError.Storage)
        {
            _unrecordedFailure = LogNewFailure(failure, _unrecordedFailure);
            throw;
        }
        return _stateRepository.WriteAsync(state with { Failure = LogNewFailure(failure, state.Failure), FailedAt = _settings.WallClockNow });
    }

    private string LogNewFailure(string failure, string? previousFailure)
    {
        failure = failure.Length > FailureMessageLengthMax ? failure[..FailureMessageLengthMax] : failure;
        if (previousFailure is null)
            BackupLog.Failed(_settings.Logger, Self, failure);
        return failure;
    }

    // Each leader adds the time from its monotonic clock, because wall clocks can jump and differ between members.
    private BackupState AdvanceFullBackupAge(BackupState state, long timestamp)
    {
        TimeSpan firstRoundAge = _settings.Interval < FirstRoundAgeIncrementMax ? _settings.Interval : FirstRoundAgeIncrementMax;
        return state with
        {
            LeaderTimeSinceFullBackup = state.LeaderTimeSinceFullBackup
                + (_stateRecordedAt is { } stateRecordedAt ? _settings.ElapsedBetween(stateRecordedAt, timestamp) : firstRoundAge),
        };
    }

    private BackupState CollectFullBackupResult(BackupState state)
    {
        if (_fullBackup is { Job.Completion.IsCompleted: true } finishedFullBackup)
        {
            (_fullBackup, HasFoundStoreDamage) = (null, finishedFullBackup.HasFoundStoreDamage);
            _fullBackupCooldown = (_node.Time.GetTimestamp(), FullBackupCooldownFactor * finishedFullBackup.Job.FinalDuration);
            if (finishedFullBackup.Job.Completion!.Exception?.GetBaseException() is { } failure)
            {
                _fullBackupFailure = LogNewFailure(failure.Message, _fullBackupFailure);
                _fullBackupCooldown.Time += _settings.Interval;
                return state;
            }
            BackupLog.FullSaved(_settings.Logger, Self, finishedFullBackup.Name);
            (_verifiedFullBackup, _fullBackupFailure, _roundsSinceAudit) = (finishedFullBackup, null, RoundsPerTargetAuditMax);
            Pruner.RequestPruning();
            _fileChecker.Clear();
        }
        if (_verifiedFullBackup is not { Name: var name } || name.HistoryId != state.HistoryId)
            return state;
        if (_verifiedFullBackup.ErasedRevision != state.ErasedRevision)
            state = state with { ErasedRevision = _verifiedFullBackup.ErasedRevision, LastGenerationBeforeErasure = state.FullBackupGeneration };
        if (name.FullBackupGeneration != 0)
            state = state with { FullBackupGeneration = name.FullBackupGeneration, LeaderTimeSinceFullBackup = _verifiedFullBackup.Job.Elapsed };
        return state with { LastFullBackup = name, HasKeyChangedSinceFullBackup = false };
    }

    private BackupState CollectFileCheckResult(BackupState state)
    {
        // A file from before the newest full backup no longer matters.
        if (_fileChecker.TakeFoundDefect() is not var (file, defect) || state.LastFullBackup is not { } fullBackup
            || file.Revision < fullBackup.Revision)
            return state;
        _fileChecker.Clear();
        BackupLog.Gap(_settings.Logger, Self, $"{file} in {_settings.Target} cannot be restored: {defect}");
        return state with { LastChangeFile = null, LastFullBackup = null };
    }

    private async Task<bool> IsAuditDueAsync(BackupJob job, BackupState state, bool isBusy, bool isFinalRound)
    {
        // There is nothing to audit until the first full backup is complete.
        if (_fullBackup is not null && state.LastFullBackup is null)
            return false;
        double roundsPerAudit = isBusy ? _roundsPerBusyAudit : Math.Min(RoundsPerTargetAuditMax, IdleAuditPauseMax / _settings.Interval);
        if (isFinalRound || ++_roundsSinceAudit >= roundsPerAudit || _fileChecker.HasFileToRetry || Pruner.IsPruningRequested
            || state is not { LastChangeFile: { } lastChangeFile, LastFullBackup: { } fullBackup })
            return true;
        // While the store is idle, check for the files only in a folder. Requests to a bucket cost money.
        return (isBusy || _settings.Target is FolderBackupTarget)
            && !(await job.CanOpenAsync(lastChangeFile).InPlace() && await job.CanOpenAsync(fullBackup).InPlace());
    }

    private async Task<(BackupState State, BackupTargetAuditor Audit)> AuditTargetAsync(BackupJob job, BackupState state, bool isFinalRound)
    {
        IReadOnlyList<string> names = await job.ListFiles();
        _missingFolderPolicy.ThrowIfOutage(names, state, isErasurePending: _machine.AppliedErasureRecord.PendingRequestRevision > 0, isFinalRound);
        (_roundsSinceAudit, _roundsPerBusyAudit) = (0, Math.Min(RoundsPerTargetAuditMax, names.Count / ListedFilesPerRound));
        BackupTargetAuditor audit = new(job, _reader, names, state);
        if (await audit.HasForeignFilesAsync().InPlace())
        {
            BackupLog.Diverged(_settings.Logger, Self, _settings.Target.ToString(), audit.History.NewestChangeFile);
            _fileChecker.Clear();
            state = await _stateRepository.ForkHistoryAsync(state, audit.LastSavedRevision).InPlace();
            audit = new BackupTargetAuditor(job, _reader, names, state);
        }
        foreach (string name in audit.AbandonedPartialFiles(_fullBackup?.Name))
            Pruner.RecordFailure(await job.TryDeleteAsync(name).InPlace());
        foreach (HistoryReplacementMarker marker in audit.MissingReplacementMarkers)
            await job.WriteAndVerifyFileAsync(marker.ToString(), []).InPlace();
        state = state with { ReplacedHistoryId = 0, LastRevisionBeforeFork = 0 };
        if (!audit.IsChainComplete)
        {
            if (state.LastFullBackup is not null)
            {
                BackupLog.Gap(
                    _settings.Logger, Self, $"{_settings.Target} lacks files that lead to {state.LastChangeFile}; is it shared by all members?");
            }
            return (state with { LastChangeFile = null, LastFullBackup = null }, audit);
        }
        _fileChecker.EnqueueFilesIfQueueEmpty(state.LastFullBackup!, audit.History.ChangeFilesBetween(state.LastFullBackup!, state.LastChangeFile!));
        return (state.FullBackupGeneration != 0 ? state : InferFullBackupSchedule(state, audit.History), audit);
    }

    // Leaders of earlier builds do not record the full backup schedule, so derive it from the file names.
    private BackupState InferFullBackupSchedule(BackupState state, BackupHistory history) => state with
    {
        FullBackupGeneration = history.FullBackups.LastOrDefault(static fullBackup => fullBackup.FullBackupGeneration > 0)?.FullBackupGeneration ?? 1,
        LeaderTimeSinceFullBackup = TimeSpan.FromTicks(
            Math.Clamp((_settings.WallClockNow - state.LastFullBackup!.CapturedAt).Ticks, 0, _settings.FullBackupInterval.Ticks)),
    };

    private async Task<BackupState> SaveAsync(
        BackupJob job, BackupState state, BackupTargetAuditor? audit, DateTimeOffset startedAt, bool isFinalRound)
    {
        ChangeFileEncoder encoder = new(job);
        BackupFileName? lastChangeFile = state.LastChangeFile is { } recordedFile && recordedFile.Revision >= encoder.CompactedRevision
            ? recordedFile
            : null;
        bool hasChanges = lastChangeFile?.Revision != encoder.Revision || state.LeaseAndRecordDigests != encoder.LeaseAndRecordDigests
            || audit is { IsRecordedLastFileSuperseded: true };
        bool isFullBackupDue = state.FullBackupGeneration == 0 || state.LeaderTimeSinceFullBackup >= _settings.FullBackupInterval;
        bool mayBeginFullBackup = _fullBackup is null
            && (isFinalRound || _node.Time.GetElapsedTime(_fullBackupCooldown.Since) >= _fullBackupCooldown.Time);
        bool followsErasure = _machine.Store.ErasedRevision > state.ErasedRevision;
        FullBackupUpload? fullBackup = null;
        if (mayBeginFullBackup && (lastChangeFile is null || state.LastFullBackup is null
            || (!isFinalRound && ((hasChanges && isFullBackupDue) || state.HasKeyChangedSinceFullBackup || followsErasure))))
        {
            if (lastChangeFile is null && state.LastChangeFile is { } lastSavedFile)
                BackupLog.Gap(
                    _settings.Logger, Self, $"revisions {lastSavedFile.Revision + 1} to {encoder.CompactedRevision} were compacted unsaved");
            job.CloseView();
            _fullBackup = fullBackup = BeginFullBackup(state, isFullBackupDue ? BackupFileName.NextGeneration(state.FullBackupGeneration) : 0);
            encoder = new ChangeFileEncoder(job);
        }
        long fromRevision = lastChangeFile?.Revision ?? fullBackup?.Name.Revision ?? 0;
        _hasSavedInLastRound = fromRevision != 0 && (hasChanges || fullBackup is not null);
        if (fromRevision == 0)
            return state;
        if (fromRevision < encoder.CompactedRevision)
            throw new IOException($"Revision {fromRevision + 1} was compacted while the full backup was starting.");
        if (_hasSavedInLastRound)
        {
            // A deposed leader must not save: it may have applied writes that its successor has not saved yet.
            _stateRepository.RequireLeadership();
            BackupFileName name = new(
                state.HistoryId, NextTimestamp(state.LastChangeFile), fromRevision, encoder.Revision, fullBackup?.Name.Id
                    ?? NewFileId(), lastChangeFile?.Id ?? 0);
            long afterIndex = lastChangeFile is null ? fullBackup!.LastLogIndex : state.LastBackedUpLogIndex;
            IEnumerable<ReadOnlyMemory<byte>> content =
                encoder.Encode(fromRevision, fullBackup is null ? state.LeaseAndRecordDigests : null, _machine.Settings.Journal!, afterIndex);
            await job.WriteAndVerifyFileAsync(name, IsCompressionEnabled ? ChangeFileCompressor.Compress(content) : content).InPlace();
            state = state with
            {
                LastChangeFile = name,
                LastFullBackup = lastChangeFile is null ? null : state.LastFullBackup,
                LeaseAndRecordDigests = encoder.LeaseAndRecordDigests,
                LastBackedUpLogIndex = encoder.AppliedIndex,
            };
            // A restore would still prefer a side branch to the new file. Audit again, so that the next round writes a file that wins.
            if (audit is { IsRecordedLastFileSuperseded: true } && audit.History.With(name).NewestChangeFile != name)
            {
                _roundsSinceAudit = RoundsPerTargetAuditMax;
                return state;
            }
        }
        return state.LastFullBackup is null ? state : state with { LastSuccessTime = startedAt, LastSuccessRevision = encoder.Revision };
    }

    private FullBackupUpload BeginFullBackup(BackupState state, long generation)
    {
        _reader.WithPinnedStore(_ =>
        {
            _machine.Checkpoint();
            return true;
        });
        long id = BackupFileName.CreateFullBackupId(generation, _node.DrawNumber());
        return new FullBackupUpload(
            NewJob(), IsCompressionEnabled, revision => new BackupFileName(state.HistoryId, NextTimestamp(state.LastChangeFile), 0, revision, id, 0));
    }

    // Keeps timestamps increasing despite small clock skew between leaders. After a large skew, uses the current time, so that the error does not
    // persist.
    private DateTimeOffset NextTimestamp(BackupFileName? lastChangeFile) =>
        _settings.WallClockNow is var now && now <= lastChangeFile?.CapturedAt && lastChangeFile.CapturedAt - now < BackupFileName.ClockSkewMax
            ? lastChangeFile.CapturedAt.AddMilliseconds(1)
            : now;

    private long NewFileId() => (_node.DrawNumber() & BackupFileName.IdMask) | 1;
}
