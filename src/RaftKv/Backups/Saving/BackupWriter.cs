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
    private const int RoundsPerAuditMax = 60;
    private const int ListedFilesPerRound = 100;

    private const int ChecksPerBusyRound = 16;
    private const int ChecksPerIdleAudit = 4;

    // After a full backup, wait four times its duration. Repeated failures or gaps then use at most a fifth of the time.
    private const int CooldownFactor = 4;

    private const int FailureLengthMax = 300;

    private static readonly TimeSpan IdleAuditPauseMax = TimeSpan.FromMinutes(10);

    // The first round of a term adds one interval, up to this limit, to FullBackupAge. Otherwise short-lived processes would never reach a full
    // backup.
    private static readonly TimeSpan FirstRoundAgeMax = TimeSpan.FromSeconds(10);

    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreReader _reader;
    private readonly BackupSettings _settings;
    private readonly BlockingJobRunner _threads;
    private readonly BackupStateRepository _stateRepository;
    private readonly BackupFileChecker _fileChecker;
    private readonly MissingFolderPolicy _missingFolder;
    private volatile FullBackup? _fullBackup;

    // A full backup that is verified but not yet recorded in the backup state.
    private FullBackup? _verifiedFullBackup;
    private long? _recordedAt;
    private int _roundsSinceAudit = RoundsPerAuditMax;
    private int _roundsPerBusyAudit;
    private bool _hasSaved;
    private (long Since, TimeSpan Time) _cooldown;
    private string? _fullBackupFailure;
    private string? _unrecordedFailure;

    public BackupWriter(
        IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings, BlockingJobRunner threads,
        MissingFolderPolicy missingFolder)
    {
        (_node, _machine, _reader, _settings, _threads, _missingFolder) = (node, machine, reader, settings, threads, missingFolder);
        _stateRepository = new BackupStateRepository(node, reader, records, settings, threads);
        _fileChecker = new BackupFileChecker(settings, NewJob, node.Time);
        Pruner = new BackupPruner(settings, NewJob, node.Time, Self);
    }

    public Term Term => _stateRepository.Term;

    /// <summary>The full backup that is running, or that has ended since the last round.</summary>
    public BackupJob? FullBackupJob => _fullBackup?.Job;

    /// <summary>The jobs that run concurrently with the rounds.</summary>
    public IEnumerable<BackupJob> Jobs => ((BackupJob?[])[FullBackupJob, _fileChecker.Job, Pruner.Job]).OfType<BackupJob>();

    public BackupPruner Pruner { get; }

    /// <summary>Whether the last full backup found this member's store damaged.</summary>
    public bool HasFoundDamage { get; private set; }

    /// <summary>The newest revision that this leader knows to be restorable, even if that could not be recorded.</summary>
    public long SavedRevision { get; private set; }

    private NodeId Self => _node.Status.NodeId;

    private bool IsCompressionEnabled => MachineFormat.CompressesSnapshots(_node.Status.ActiveFormat.Machine);

    public BackupJob NewJob() => new(_settings.Target, _settings.Keys, _reader, _threads);

    /// <summary>Saves what has changed, and begins a full backup if one is due.</summary>
    /// <param name="job">The job that runs the round.</param>
    /// <param name="isFinalRound">Whether the member is stopping. If so, the round does only what is needed to restore the newest state.</param>
    /// <returns>The recorded backup state after the round.</returns>
    public async Task<BackupState> RunRoundAsync(BackupJob job, bool isFinalRound)
    {
        DateTimeOffset startedAt = _settings.Now;
        // The last round skips the read barrier, because the other members may be stopping too. That is safe once this leader has committed in its
        // term: it then has every write that it acknowledged.
        if (!isFinalRound || _recordedAt is null)
            await _threads.Wait(_node.ReadBarrierAsync());
        try
        {
            BackupState before = await _stateRepository.ReadOrStartHistoryAsync().InPlace();
            long timestamp = _settings.Timestamp;
            BackupState state = CollectCheckResult(
                CollectFullBackupResult(
                    AdvanceFullBackupAge(await BackupKeyValidator.SwitchToCurrentKeyAsync(before, _settings.Keys, job).InPlace(), timestamp)));
            bool isBusy = _hasSaved || state.LastChangeFile?.Revision != _reader.WithStore(static store => store.Revision);
            BackupTargetAudit? audit = null;
            if (await IsAuditDueAsync(job, state, isBusy, isFinalRound).InPlace())
                (state, audit) = await AuditAsync(job, state, isFinalRound).InPlace();
            state = await SaveAsync(job, state, audit, startedAt, isFinalRound).InPlace();
            SavedRevision = state.LastGoodRevision;
            if (isFinalRound && (state.LastChangeFile, state.LastFullBackup) == (before.LastChangeFile, before.LastFullBackup))
                return before;
            state = await _stateRepository.WriteAsync(
                state with { Failure = _fullBackupFailure, FailedAt = _fullBackupFailure is null ? null : startedAt }).InPlace();
            (_recordedAt, _verifiedFullBackup) = (timestamp, null);
            if (state.KeyId != before.KeyId && (before.LastChangeFile is not null || before.KeyId != 0))
                BackupLog.Gap(_settings.Logger, Self, BackupKeyValidator.DescribeChange(before.KeyId, state.KeyId));
            if (_fullBackup is { Job.Completion: null } due)
                due.Start();
            if (audit is not null && !isFinalRound)
                Pruner.Start(audit.History, state);
            if ((isBusy || audit is not null) && !isFinalRound)
                _fileChecker.Start(isBusy ? ChecksPerBusyRound : ChecksPerIdleAudit);
            return state;
        }
        catch
        {
            _roundsSinceAudit = RoundsPerAuditMax;
            throw;
        }
        finally
        {
            // Discard a full backup that was not started. It is useless unless its first change file is recorded.
            if (_fullBackup is { Job.Completion: null } unused)
            {
                unused.Job.CloseView();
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
        return _stateRepository.WriteAsync(state with { Failure = LogNewFailure(failure, state.Failure), FailedAt = _settings.Now });
    }

    private string LogNewFailure(string failure, string? previousFailure)
    {
        failure = failure.Length > FailureLengthMax ? failure[..FailureLengthMax] : failure;
        if (previousFailure is null)
            BackupLog.Failed(_settings.Logger, Self, failure);
        return failure;
    }

    // Each leader adds the time from its monotonic clock, because wall clocks can jump and differ between members.
    private BackupState AdvanceFullBackupAge(BackupState state, long timestamp)
    {
        TimeSpan firstRoundAge = _settings.Interval < FirstRoundAgeMax ? _settings.Interval : FirstRoundAgeMax;
        return state with
        {
            FullBackupAge = state.FullBackupAge + (_recordedAt is { } since ? _settings.ElapsedBetween(since, timestamp) : firstRoundAge),
        };
    }

    private BackupState CollectFullBackupResult(BackupState state)
    {
        if (_fullBackup is { Job.Completion.IsCompleted: true } ended)
        {
            (_fullBackup, HasFoundDamage) = (null, ended.HasFoundDamage);
            _cooldown = (_node.Time.GetTimestamp(), CooldownFactor * ended.Job.Duration);
            if (ended.Job.Completion!.Exception?.GetBaseException() is { } failure)
            {
                _fullBackupFailure = LogNewFailure(failure.Message, _fullBackupFailure);
                _cooldown.Time += _settings.Interval;
                return state;
            }
            BackupLog.FullSaved(_settings.Logger, Self, ended.Name);
            (_verifiedFullBackup, _fullBackupFailure, _roundsSinceAudit) = (ended, null, RoundsPerAuditMax);
            Pruner.Request();
            _fileChecker.Clear();
        }
        if (_verifiedFullBackup is not { Name: var name } || name.History != state.HistoryId)
            return state;
        if (_verifiedFullBackup.ErasedRevision != state.ErasedRevision)
            state = state with { ErasedRevision = _verifiedFullBackup.ErasedRevision, LastGenerationBeforeErasure = state.Generation };
        if (name.Generation != 0)
            state = state with { Generation = name.Generation, FullBackupAge = _verifiedFullBackup.Job.Elapsed };
        return state with { LastFullBackup = name, HasMixedKeys = false };
    }

    private BackupState CollectCheckResult(BackupState state)
    {
        // A file from before the newest full backup no longer matters.
        if (_fileChecker.TakeResult() is not var (file, defect) || state.LastFullBackup is not { } full || file.Revision < full.Revision)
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
        double rounds = isBusy ? _roundsPerBusyAudit : Math.Min(RoundsPerAuditMax, IdleAuditPauseMax / _settings.Interval);
        if (isFinalRound || ++_roundsSinceAudit >= rounds || _fileChecker.HasFileToRetry || Pruner.IsRequested
            || state is not { LastChangeFile: { } last, LastFullBackup: { } full })
            return true;
        // While the store is idle, check for the files only in a folder. Requests to a bucket cost money.
        return (isBusy || _settings.Target is FolderTarget) && !(await job.CanOpenAsync(last).InPlace() && await job.CanOpenAsync(full).InPlace());
    }

    private async Task<(BackupState State, BackupTargetAudit Audit)> AuditAsync(BackupJob job, BackupState state, bool isFinalRound)
    {
        IReadOnlyList<string> names = await job.List();
        _missingFolder.ThrowIfOutage(names, state, isErasurePending: _machine.Erasure.PendingRevision > 0, isFinalRound);
        (_roundsSinceAudit, _roundsPerBusyAudit) = (0, Math.Min(RoundsPerAuditMax, names.Count / ListedFilesPerRound));
        BackupTargetAudit audit = new(job, _reader, names, state);
        if (await audit.HasDivergedAsync().InPlace())
        {
            BackupLog.Diverged(_settings.Logger, Self, _settings.Target.ToString(), audit.History.Head);
            _fileChecker.Clear();
            state = await _stateRepository.ForkHistoryAsync(state, audit.LastSavedRevision).InPlace();
            audit = new BackupTargetAudit(job, _reader, names, state);
        }
        foreach (string name in audit.AbandonedPartialFiles(_fullBackup?.Name))
            Pruner.RecordFailure(await job.TryDeleteAsync(name).InPlace());
        foreach (HistoryReplacementMarker marker in audit.MissingMarkers)
            await job.SaveAsync(marker.ToString(), []).InPlace();
        state = state with { OriginHistoryId = 0, SharedRevision = 0 };
        if (!audit.IsChainComplete)
        {
            if (state.LastFullBackup is not null)
            {
                BackupLog.Gap(
                    _settings.Logger, Self, $"{_settings.Target} lacks files that lead to {state.LastChangeFile}; is it shared by all members?");
            }
            return (state with { LastChangeFile = null, LastFullBackup = null }, audit);
        }
        _fileChecker.Enqueue(state.LastFullBackup!, audit.History.ChangeFilesBetween(state.LastFullBackup!, state.LastChangeFile!));
        return (state.Generation != 0 ? state : InferSchedule(state, audit.History), audit);
    }

    // Leaders of earlier builds do not record the full backup schedule, so derive it from the file names.
    private BackupState InferSchedule(BackupState state, BackupHistory history) => state with
    {
        Generation = history.FullBackups.LastOrDefault(static full => full.Generation > 0)?.Generation ?? 1,
        FullBackupAge = TimeSpan.FromTicks(Math.Clamp((_settings.Now - state.LastFullBackup!.Time).Ticks, 0, _settings.FullInterval.Ticks)),
    };

    private async Task<BackupState> SaveAsync(BackupJob job, BackupState state, BackupTargetAudit? audit, DateTimeOffset startedAt, bool isFinalRound)
    {
        ChangeFileEncoder source = new(job);
        BackupFileName? last = state.LastChangeFile is { } recorded && recorded.Revision >= source.CompactedRevision ? recorded : null;
        bool isChanged = last?.Revision != source.Revision || state.TableDigests != source.TableDigests || audit is { IsSuperseded: true };
        bool isFullDue = state.Generation == 0 || state.FullBackupAge >= _settings.FullInterval;
        bool mayBegin = _fullBackup is null && (isFinalRound || _node.Time.GetElapsedTime(_cooldown.Since) >= _cooldown.Time);
        bool followsErasure = _machine.Store.ErasedRevision > state.ErasedRevision;
        FullBackup? full = null;
        if (mayBegin && (last is null || state.LastFullBackup is null
            || (!isFinalRound && ((isChanged && isFullDue) || state.HasMixedKeys || followsErasure))))
        {
            if (last is null && state.LastChangeFile is { } lastSaved)
                BackupLog.Gap(_settings.Logger, Self, $"revisions {lastSaved.Revision + 1} to {source.CompactedRevision} were compacted unsaved");
            job.CloseView();
            _fullBackup = full = BeginFullBackup(state, isFullDue ? BackupFileName.NextGeneration(state.Generation) : 0);
            source = new ChangeFileEncoder(job);
        }
        long from = last?.Revision ?? full?.Name.Revision ?? 0;
        _hasSaved = from != 0 && (isChanged || full is not null);
        if (from == 0)
            return state;
        if (from < source.CompactedRevision)
            throw new IOException($"Revision {from + 1} was compacted while the full backup was starting.");
        if (_hasSaved)
        {
            // A deposed leader must not save: it may have applied writes that its successor has not saved yet.
            _stateRepository.RequireLeadership();
            BackupFileName name = new(
                state.HistoryId, NextTimestamp(state.LastChangeFile), from, source.Revision, full?.Name.Id ?? NewFileId(), last?.Id ?? 0);
            long afterIndex = last is null ? full!.LastLogIndex : state.LastLogIndex;
            IEnumerable<ReadOnlyMemory<byte>> content =
                source.Read(from, full is null ? state.TableDigests : null, _machine.Settings.Journal!, afterIndex);
            await job.SaveAsync(name, IsCompressionEnabled ? ChangeFileCompressor.Compress(content) : content).InPlace();
            state = state with
            {
                LastChangeFile = name,
                LastFullBackup = last is null ? null : state.LastFullBackup,
                TableDigests = source.TableDigests,
                LastLogIndex = source.AppliedIndex,
            };
            // A restore would still prefer a side branch to the new file. Audit again, so that the next round writes a file that wins.
            if (audit is { IsSuperseded: true } && audit.History.With(name).Head != name)
            {
                _roundsSinceAudit = RoundsPerAuditMax;
                return state;
            }
        }
        return state.LastFullBackup is null ? state : state with { LastGoodTime = startedAt, LastGoodRevision = source.Revision };
    }

    private FullBackup BeginFullBackup(BackupState state, long generation)
    {
        _reader.WithStore(_ =>
        {
            _machine.Checkpoint();
            return true;
        });
        long id = BackupFileName.CreateFullBackupId(generation, _node.DrawNumber());
        return new FullBackup(
            NewJob(), IsCompressionEnabled, revision => new BackupFileName(state.HistoryId, NextTimestamp(state.LastChangeFile), 0, revision, id, 0));
    }

    // Keeps timestamps increasing despite small clock skew between leaders. After a large skew, uses the current time, so that the error does not
    // persist.
    private DateTimeOffset NextTimestamp(BackupFileName? last) =>
        _settings.Now is var now && now <= last?.Time && last.Time - now < BackupFileName.ClockSkewMax ? last.Time.AddMilliseconds(1) : now;

    private long NewFileId() => (_node.DrawNumber() & BackupFileName.IdMask) | 1;
}
