using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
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
    private volatile FullBackupUpload? _fullBackupUpload;

    // A full backup that is verified but not yet recorded in the backup state.
    private FullBackupUpload? _verifiedFullBackup;
    private long? _stateRecordedAt;
    private int _roundsSinceAudit = RoundsPerTargetAuditMax;
    private int _roundsPerAuditWhileBusy;
    private bool _hasSavedInLastRound;
    private (long Since, TimeSpan Time) _fullBackupCooldown;
    private string? _fullBackupFailure;
    private string? _unrecordedFailure;

    public BackupWriter(
        IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings, BlockingJobRunner jobRunner,
        MissingBackupFolderPolicy missingFolderPolicy)
    {
        (_node, _machine, _reader, _settings, _jobRunner, _missingFolderPolicy) = (node, machine, reader, settings, jobRunner, missingFolderPolicy);
        _stateRepository = new BackupStateRepository(node, reader, records, settings, jobRunner);
        _fileChecker = new BackupFileChecker(settings, NewJob, node.Time);
        Pruner = new BackupPruner(settings, NewJob, node.Time, LocalNodeId);
    }

    public Term Term => _stateRepository.Term;

    /// <summary>The full backup that is running, or that has ended since the last round.</summary>
    public BackupJob? FullBackupJob => _fullBackupUpload?.Job;

    /// <summary>The jobs that run concurrently with the rounds.</summary>
    public IEnumerable<BackupJob> BackgroundJobs => ((BackupJob?[])[FullBackupJob, _fileChecker.Job, Pruner.Job]).OfType<BackupJob>();

    public BackupPruner Pruner { get; }

    /// <summary>Whether the last full backup found this member's store damaged.</summary>
    public bool HasFoundStoreDamage { get; private set; }

    /// <summary>The newest revision that this leader knows to be restorable, even if that could not be recorded.</summary>
    public long NewestRestorableRevision { get; private set; }

    /// <summary>The <see cref="BackupStatus.LastGap"/> of this term.</summary>
    public string? LastGap { get; private set; }

    private NodeId LocalNodeId => _node.Status.NodeId;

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
        // term: it then has every write that it acknowledged. Its node has also waited for the writes that followers commit by themselves.
        if (!isFinalRound || _stateRecordedAt is null)
            await _jobRunner.Wait(_node.ReadBarrierAsync());
        try
        {
            BackupState stateBefore = await _stateRepository.ReadOrStartHistoryAsync().InPlace();
            long timestamp = _settings.MonotonicTimestamp;
            BackupState state = CollectFileCheckResult(
                CollectFullBackupResult(
                    AdvanceFullBackupAge(
                        await BackupEncryptionKeyValidator.SwitchToCurrentKeyAsync(stateBefore, _settings.EncryptionKeys, job).InPlace(),
                        timestamp)));
            bool hasRecentWrites = _hasSavedInLastRound || state.LastChangeFile?.Revision != _reader.WithPinnedStore(static store => store.Revision);
            BackupTargetAuditor? auditor = null;
            if (await IsAuditDueAsync(job, state, hasRecentWrites, isFinalRound).InPlace())
                (state, auditor) = await AuditTargetAsync(job, state, isFinalRound).InPlace();
            state = await SaveChangesAsync(job, state, auditor, startedAt, isFinalRound).InPlace();
            NewestRestorableRevision = state.LastSuccessRevision;
            if (isFinalRound && (state.LastChangeFile, state.LastFullBackup) == (stateBefore.LastChangeFile, stateBefore.LastFullBackup))
                return stateBefore;
            state = await _stateRepository.WriteAsync(
                state with { Failure = _fullBackupFailure, FailedAt = _fullBackupFailure is null ? null : startedAt }).InPlace();
            (_stateRecordedAt, _verifiedFullBackup) = (timestamp, null);
            if (state.EncryptionKeyId != stateBefore.EncryptionKeyId && (stateBefore.LastChangeFile is not null || stateBefore.EncryptionKeyId != 0))
                BackupLog.Gap(
                    _settings.Logger, LocalNodeId,
                    BackupEncryptionKeyValidator.DescribeKeyChange(stateBefore.EncryptionKeyId, state.EncryptionKeyId));
            if (_fullBackupUpload is { Job.Completion: null } dueFullBackup)
                dueFullBackup.Start();
            if (auditor is not null && !isFinalRound)
                Pruner.StartPruningIfDue(auditor.History, state);
            if ((hasRecentWrites || auditor is not null) && !isFinalRound)
                _fileChecker.StartCheckJob(hasRecentWrites ? FileChecksPerBusyRound : FileChecksPerIdleAudit);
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
            if (_fullBackupUpload is { Job.Completion: null } unstartedFullBackup)
            {
                unstartedFullBackup.Job.CloseView();
                _fullBackupUpload = null;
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
        catch (RaftKvException readFailure) when (readFailure.Error == RaftKvError.Storage)
        {
            _unrecordedFailure = TruncateAndLogIfFirst(failure, _unrecordedFailure);
            throw;
        }
        return _stateRepository.WriteAsync(state with { Failure = TruncateAndLogIfFirst(failure, state.Failure), FailedAt = _settings.WallClockNow });
    }

    private string TruncateAndLogIfFirst(string failure, string? previousFailure)
    {
        failure = failure.Length > FailureMessageLengthMax ? failure[..FailureMessageLengthMax] : failure;
        if (previousFailure is null)
            BackupLog.Failed(_settings.Logger, LocalNodeId, failure);
        return failure;
    }

    // Each leader adds the time from its monotonic clock, because wall clocks can jump and differ between members.
    private BackupState AdvanceFullBackupAge(BackupState state, long timestamp)
    {
        TimeSpan firstRoundAgeIncrement = _settings.Interval < FirstRoundAgeIncrementMax ? _settings.Interval : FirstRoundAgeIncrementMax;
        return state with
        {
            LeaderTimeSinceFullBackup = state.LeaderTimeSinceFullBackup
                + (_stateRecordedAt is { } stateRecordedAt ? _settings.ElapsedBetween(stateRecordedAt, timestamp) : firstRoundAgeIncrement),
        };
    }

    private BackupState CollectFullBackupResult(BackupState state)
    {
        if (_fullBackupUpload is { Job.Completion.IsCompleted: true } finishedFullBackup)
        {
            (_fullBackupUpload, HasFoundStoreDamage) = (null, finishedFullBackup.HasFoundStoreDamage);
            _fullBackupCooldown = (_node.Time.GetTimestamp(), FullBackupCooldownFactor * finishedFullBackup.Job.FinalDuration);
            if (finishedFullBackup.Job.Completion!.Exception?.GetBaseException() is { } failure)
            {
                _fullBackupFailure = TruncateAndLogIfFirst(failure.Message, _fullBackupFailure);
                _fullBackupCooldown.Time += _settings.Interval;
                return state;
            }
            BackupLog.FullSaved(_settings.Logger, LocalNodeId, finishedFullBackup.Name);
            (_verifiedFullBackup, _fullBackupFailure, _roundsSinceAudit) = (finishedFullBackup, null, RoundsPerTargetAuditMax);
            Pruner.RequestPruning();
            _fileChecker.Clear();
        }
        if (_verifiedFullBackup is not { Name: var name } || name.HistoryId != state.HistoryId)
            return state;
        if (state is { LastFullBackup: null, LastSuccessRevision: > 0 and var savedRevision } && savedRevision + 1 < name.Revision)
        {
            LastGap = $"Revisions {savedRevision + 1} to {name.Revision - 1} may not be restorable, because the backups resumed with a full backup "
                + $"at {BackupFileName.ToDisplayString(name.CapturedAt)}.";
        }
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
        BackupLog.Gap(_settings.Logger, LocalNodeId, $"{file} in {_settings.Target} cannot be restored: {defect}");
        return state with { LastChangeFile = null, LastFullBackup = null };
    }

    private async Task<bool> IsAuditDueAsync(BackupJob job, BackupState state, bool hasRecentWrites, bool isFinalRound)
    {
        // There is nothing to audit until the first full backup is complete.
        if (_fullBackupUpload is not null && state.LastFullBackup is null)
            return false;
        double roundsPerAudit = hasRecentWrites
            ? _roundsPerAuditWhileBusy
            : Math.Min(RoundsPerTargetAuditMax, IdleAuditPauseMax / _settings.Interval);
        if (isFinalRound || ++_roundsSinceAudit >= roundsPerAudit || _fileChecker.HasFileToRetry || Pruner.CanStartRequestedPruning
            || state is not { LastChangeFile: { } lastChangeFile, LastFullBackup: { } fullBackup })
            return true;
        // While the store is idle, check for the files only in a folder. Requests to a bucket cost money.
        return (hasRecentWrites || _settings.Target is FolderBackupTarget)
            && !(await job.CanOpenAsync(lastChangeFile).InPlace() && await job.CanOpenAsync(fullBackup).InPlace());
    }

    private async Task<(BackupState State, BackupTargetAuditor Audit)> AuditTargetAsync(BackupJob job, BackupState state, bool isFinalRound)
    {
        IReadOnlyList<string> names = await _missingFolderPolicy.ListFilesAsync(job, state).InPlace();
        _missingFolderPolicy.ThrowIfOutage(names, state, isErasurePending: _machine.Metadata.ErasureRecord.PendingRequestRevision > 0, isFinalRound);
        (_roundsSinceAudit, _roundsPerAuditWhileBusy) = (0, Math.Min(RoundsPerTargetAuditMax, names.Count / ListedFilesPerRound));
        BackupTargetAuditor auditor = new(job, _reader, names, state);
        if (await auditor.HasForeignFilesAsync().InPlace())
        {
            BackupLog.Diverged(_settings.Logger, LocalNodeId, _settings.Target.ToString(), auditor.History.NewestChangeFile);
            _fileChecker.Clear();
            state = await _stateRepository.ForkHistoryAsync(state, auditor.LastSavedRevision).InPlace();
            auditor = new BackupTargetAuditor(job, _reader, names, state);
        }
        foreach (string name in auditor.AbandonedPartialFiles(_fullBackupUpload?.Name))
            Pruner.RecordFailure(await job.TryDeleteAsync(name).InPlace());
        // Without the markers, a restore asks which history to use. The state keeps the origin, in case the cluster is put into service later.
        if (!_settings.MayBeRestoreDrill)
        {
            foreach (HistoryReplacementMarker marker in auditor.MissingReplacementMarkers)
                await job.WriteAndVerifyFileAsync(marker.ToString(), []).InPlace();
            state = state with { ReplacedHistoryId = 0, LastRevisionBeforeFork = 0 };
        }
        if (_settings.RestoreSettingsDigest is { } digest && _reader.Read(StoredRecordTable.ReadRestoreRecord).Revision > 0
            && new ContinuedRestoreMarker(state.HistoryId, digest).ToString() is var restoreMarkerName && !names.Contains(restoreMarkerName))
            await job.WriteAndVerifyFileAsync(restoreMarkerName, []).InPlace();
        if (!auditor.IsChainComplete)
        {
            if (state.LastFullBackup is not null)
            {
                BackupLog.Gap(
                    _settings.Logger, LocalNodeId,
                    $"{_settings.Target} lacks files that lead to {state.LastChangeFile}; is it shared by all members?");
            }
            return (state with { LastChangeFile = null, LastFullBackup = null }, auditor);
        }
        _fileChecker.EnqueueFilesIfQueueEmpty(
            state.LastFullBackup!, auditor.History.ChangeFilesBetween(state.LastFullBackup!, state.LastChangeFile!));
        return (state.FullBackupGeneration != 0 ? state : InferFullBackupSchedule(state, auditor.History), auditor);
    }

    // Leaders of earlier builds do not record the full backup schedule, so derive it from the file names.
    private BackupState InferFullBackupSchedule(BackupState state, BackupHistory history) => state with
    {
        FullBackupGeneration = history.FullBackups.LastOrDefault(static fullBackup => fullBackup.FullBackupGeneration > 0)?.FullBackupGeneration ?? 1,
        LeaderTimeSinceFullBackup = TimeSpan.FromTicks(
            Math.Clamp((_settings.WallClockNow - state.LastFullBackup!.CapturedAt).Ticks, 0, _settings.FullBackupInterval.Ticks)),
    };

    private async Task<BackupState> SaveChangesAsync(
        BackupJob job, BackupState state, BackupTargetAuditor? auditor, DateTimeOffset startedAt, bool isFinalRound)
    {
        ChangeFileEncoder encoder = CreateEncoder(job, state);
        BackupFileName? lastChangeFile = state.LastChangeFile is { } recordedFile && recordedFile.Revision >= encoder.CompactedRevision
            ? recordedFile
            : null;
        bool hasChanges = lastChangeFile?.Revision != encoder.Revision || encoder.HaveTablesChanged()
            || auditor is { IsRecordedLastFileSuperseded: true };
        bool isFullBackupDue = state.FullBackupGeneration == 0 || state.LeaderTimeSinceFullBackup >= _settings.FullBackupInterval;
        bool mayBeginFullBackup = _fullBackupUpload is null
            && (isFinalRound || _node.Time.GetElapsedTime(_fullBackupCooldown.Since) >= _fullBackupCooldown.Time);
        bool hasUnsavedErasure = _machine.Store.ErasedRevision > state.ErasedRevision;
        FullBackupUpload? fullBackup = null;
        if (mayBeginFullBackup && (lastChangeFile is null || state.LastFullBackup is null
            || (!isFinalRound && ((hasChanges && isFullBackupDue) || state.HasKeyChangedSinceFullBackup || hasUnsavedErasure))))
        {
            if (lastChangeFile is null && state.LastChangeFile is { } lastSavedFile)
                BackupLog.Gap(
                    _settings.Logger, LocalNodeId, $"revisions {lastSavedFile.Revision + 1} to {encoder.CompactedRevision} were compacted unsaved");
            job.CloseView();
            _fullBackupUpload = fullBackup = PrepareFullBackup(
                state, isFullBackupDue ? BackupFileName.NextGeneration(state.FullBackupGeneration) : 0);
            encoder = CreateEncoder(job, previous: null);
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
                state.HistoryId, NextCaptureTime(state.LastChangeFile), fromRevision, encoder.Revision, fullBackup?.Name.Id ?? NewFileId(),
                lastChangeFile?.Id ?? 0);
            long afterLogIndex = lastChangeFile is null ? fullBackup!.LastLogIndex : state.LastBackedUpLogIndex;
            IEnumerable<ReadOnlyMemory<byte>> content = encoder.Encode(fromRevision, afterLogIndex);
            await job.WriteAndVerifyFileAsync(name, IsCompressionEnabled ? ChangeFileCompressor.Compress(content) : content).InPlace();
            state = state with
            {
                LastChangeFile = name,
                LastFullBackup = lastChangeFile is null ? null : state.LastFullBackup,
                LeaseAndRecordDigests = encoder.LeaseAndRecordDigests,
                LeaseClock = encoder.LeaseClock,
                LastBackedUpLogIndex = encoder.AppliedIndex,
            };
            // A restore would still prefer a side branch to the new file. Audit again, so that the next round writes a file that wins.
            if (auditor is { IsRecordedLastFileSuperseded: true } && auditor.History.With(name).NewestChangeFile != name)
            {
                _roundsSinceAudit = RoundsPerTargetAuditMax;
                return state;
            }
        }
        return state.LastFullBackup is null ? state : state with { LastSuccessTime = startedAt, LastSuccessRevision = encoder.Revision };
    }

    private ChangeFileEncoder CreateEncoder(BackupJob job, BackupState? previous) =>
        new(job, previous, _machine.ApplyOptions.Journal!, _node.Status.ActiveFormat.Machine);

    private FullBackupUpload PrepareFullBackup(BackupState state, long generation)
    {
        _reader.WithPinnedStore(_ =>
        {
            _machine.Checkpoint();
            return true;
        });
        long id = BackupFileName.CreateFullBackupId(generation, _node.DrawNumber());
        return new FullBackupUpload(
            NewJob(), IsCompressionEnabled, revision =>
                new BackupFileName(state.HistoryId, NextCaptureTime(state.LastChangeFile), 0, revision, id, 0));
    }

    // Keeps timestamps increasing despite small clock skew between leaders. After a large skew, uses the current time, so that the error does not
    // persist.
    private DateTimeOffset NextCaptureTime(BackupFileName? lastChangeFile) =>
        _settings.WallClockNow is var now && now <= lastChangeFile?.CapturedAt && lastChangeFile.CapturedAt - now < BackupFileName.ClockSkewMax
            ? lastChangeFile.CapturedAt.AddMilliseconds(1)
            : now;

    private long NewFileId() => (_node.DrawNumber() & BackupFileName.IdMask) | 1;
}
