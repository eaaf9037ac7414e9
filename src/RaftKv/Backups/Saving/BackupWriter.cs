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
    private const int FilesPerRound = 100;

    private const int ChecksPerBusyRound = 16;
    private const int ChecksPerIdleAudit = 4;

    // After a full backup, wait four times its duration. Repeated failures or gaps then use at most a fifth of the time.
    private const int CooldownFactor = 4;

    private const int FailureLengthMax = 300;

    private static readonly TimeSpan IdleAuditPauseMax = TimeSpan.FromMinutes(10);

    // The first round of a term adds one interval, up to this limit, to FullAge. Otherwise short-lived processes would never reach a full backup.
    private static readonly TimeSpan FirstRoundMax = TimeSpan.FromSeconds(10);

    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreReader _reader;
    private readonly BackupSettings _settings;
    private readonly DedicatedThreads _threads;
    private readonly BackupRecord _record;
    private readonly BackupFileChecker _check;
    private volatile FullBackup? _full;

    // A full backup that is verified but not yet recorded in the backup state.
    private FullBackup? _verified;
    private long? _recordedAt;
    private int _roundsSinceAudit = RoundsPerAuditMax;
    private int _roundsPerBusyAudit;
    private bool _hasSaved;
    private (long Since, TimeSpan Time) _cooldown;
    private string? _fullFailure;
    private string? _unrecordedFailure;

    public BackupWriter(
        IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings, DedicatedThreads threads)
    {
        (_node, _machine, _reader, _settings, _threads) = (node, machine, reader, settings, threads);
        _record = new BackupRecord(node, reader, records, settings, threads);
        _check = new BackupFileChecker(settings, NewJob, node.Time);
        Pruner = new Pruner(settings, NewJob, node.Time, Self);
    }

    public Term Term => _record.Term;

    /// <summary>The full backup that is running, or that has ended since the last round.</summary>
    public BackupJob? FullBackupJob => _full?.Job;

    /// <summary>The jobs that run concurrently with the rounds.</summary>
    public IEnumerable<BackupJob> Jobs => ((BackupJob?[])[FullBackupJob, _check.Job, Pruner.Job]).OfType<BackupJob>();

    public Pruner Pruner { get; }

    /// <summary>Whether the last full backup found this member's store damaged.</summary>
    public bool HasFoundDamage { get; private set; }

    /// <summary>The newest revision that this leader knows to be restorable, even if that could not be recorded.</summary>
    public long SavedRevision { get; private set; }

    private NodeId Self => _node.Status.NodeId;

    private bool Compresses => MachineFormat.CompressesCopies(_node.Status.ActiveFormat.Machine);

    public BackupJob NewJob() => new(_settings.Target, _settings.Keys, _reader, _threads);

    /// <summary>Saves what has changed, and begins a full backup if one is due.</summary>
    /// <param name="job">The job that runs the round.</param>
    /// <param name="isLast">Whether the member is stopping. If so, the round does only what is needed to restore the newest state.</param>
    /// <returns>The recorded backup state after the round.</returns>
    public async Task<BackupState> RunRoundAsync(BackupJob job, bool isLast)
    {
        DateTimeOffset startedAt = _settings.Now;
        // The last round skips the read barrier, because the other members may be stopping too. That is safe once this leader has committed in its
        // term: it then has every write that it acknowledged.
        if (!isLast || _recordedAt is null)
            await _threads.Wait(_node.ReadBarrierAsync());
        try
        {
            BackupState before = await _record.ReadOrStartHistoryAsync().InPlace();
            long timestamp = _settings.Timestamp;
            BackupState state = CollectCheckResult(
                CollectFullResult(AdvanceFullAge(await EncryptionCheck.AdoptAsync(before, _settings.Keys, job).InPlace(), timestamp)));
            bool isBusy = _hasSaved || state.Last?.Revision != _reader.Use(static store => store.Revision);
            TargetAudit? audit = null;
            if (await IsAuditDueAsync(job, state, isBusy, isLast).InPlace())
                (state, audit) = await AuditAsync(job, state).InPlace();
            state = await SaveAsync(job, state, audit, startedAt, isLast).InPlace();
            SavedRevision = state.GoodRevision;
            if (isLast && (state.Last, state.Full) == (before.Last, before.Full))
                return before;
            state = await _record.WriteAsync(state with { Failure = _fullFailure, FailedAt = _fullFailure is null ? null : startedAt }).InPlace();
            (_recordedAt, _verified) = (timestamp, null);
            if (state.KeyId != before.KeyId && (before.Last is not null || before.KeyId != 0))
                BackupLog.Gap(_settings.Logger, Self, EncryptionCheck.DescribeChange(before.KeyId, state.KeyId));
            if (_full is { Job.Completion: null } due)
                due.Start();
            if (audit is not null && !isLast)
                Pruner.Start(audit.History, state);
            if ((isBusy || audit is not null) && !isLast)
                _check.Start(isBusy ? ChecksPerBusyRound : ChecksPerIdleAudit);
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
            if (_full is { Job.Completion: null } unused)
            {
                unused.Job.CloseView();
                _full = null;
            }
        }
    }

    /// <summary>Records a backup failure, so that all members report it.</summary>
    /// <exception cref="RaftKvException">The report cannot be committed.</exception>
    public Task<BackupState> FailAsync(string failure)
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
        return _record.WriteAsync(state with { Failure = LogNewFailure(failure, state.Failure), FailedAt = _settings.Now });
    }

    private string LogNewFailure(string failure, string? previousFailure)
    {
        failure = failure.Length > FailureLengthMax ? failure[..FailureLengthMax] : failure;
        if (previousFailure is null)
            BackupLog.Failed(_settings.Logger, Self, failure);
        return failure;
    }

    // Each leader adds the time from its monotonic clock, because wall clocks can jump and differ between members.
    private BackupState AdvanceFullAge(BackupState state, long timestamp)
    {
        TimeSpan firstRoundAge = _settings.Interval < FirstRoundMax ? _settings.Interval : FirstRoundMax;
        return state with { FullAge = state.FullAge + (_recordedAt is { } since ? _settings.ElapsedBetween(since, timestamp) : firstRoundAge) };
    }

    private BackupState CollectFullResult(BackupState state)
    {
        if (_full is { Job.Completion.IsCompleted: true } ended)
        {
            (_full, HasFoundDamage) = (null, ended.HasFoundDamage);
            _cooldown = (_node.Time.GetTimestamp(), CooldownFactor * ended.Job.Duration);
            if (ended.Job.Completion!.Exception?.GetBaseException() is { } failure)
            {
                _fullFailure = LogNewFailure(failure.Message, _fullFailure);
                _cooldown.Time += _settings.Interval;
                return state;
            }
            BackupLog.FullSaved(_settings.Logger, Self, ended.Name);
            (_verified, _fullFailure, _roundsSinceAudit) = (ended, null, RoundsPerAuditMax);
            Pruner.Request();
            _check.Clear();
        }
        if (_verified is not { Name: var name } || name.History != state.History)
            return state;
        if (_verified.ErasedRevision != state.ErasedRevision)
            state = state with { ErasedRevision = _verified.ErasedRevision, UnerasedGeneration = state.Generation };
        if (name.Generation != 0)
            state = state with { Generation = name.Generation, FullAge = _verified.Job.Elapsed };
        return state with { Full = name, HasMixedKeys = false };
    }

    private BackupState CollectCheckResult(BackupState state)
    {
        // A file from before the newest full backup no longer matters.
        if (_check.TakeResult() is not var (file, defect) || state.Full is not { } full || file.Revision < full.Revision)
            return state;
        _check.Clear();
        BackupLog.Gap(_settings.Logger, Self, $"{file} in {_settings.Target} cannot be restored: {defect}");
        return state with { Last = null, Full = null };
    }

    private async Task<bool> IsAuditDueAsync(BackupJob job, BackupState state, bool isBusy, bool isLast)
    {
        // There is nothing to audit until the first full backup is complete.
        if (_full is not null && state.Full is null)
            return false;
        double rounds = isBusy ? _roundsPerBusyAudit : Math.Min(RoundsPerAuditMax, IdleAuditPauseMax / _settings.Interval);
        if (isLast || ++_roundsSinceAudit >= rounds || _check.HasSuspect || Pruner.IsRequested
            || state is not { Last: { } last, Full: { } full })
            return true;
        // While the store is idle, check for the files only in a folder. Requests to a bucket cost money.
        return (isBusy || _settings.Target is FolderTarget) && !(await job.CanOpenAsync(last).InPlace() && await job.CanOpenAsync(full).InPlace());
    }

    private async Task<(BackupState State, TargetAudit Audit)> AuditAsync(BackupJob job, BackupState state)
    {
        IReadOnlyList<string> names = await job.List();
        (_roundsSinceAudit, _roundsPerBusyAudit) = (0, Math.Min(RoundsPerAuditMax, names.Count / FilesPerRound));
        TargetAudit audit = new(job, _reader, names, state);
        if (await audit.HasDivergedAsync().InPlace())
        {
            BackupLog.Diverged(_settings.Logger, Self, _settings.Target.ToString(), audit.History.Head);
            _check.Clear();
            state = await _record.ForkAsync(state, audit.KnownRevision).InPlace();
            audit = new TargetAudit(job, _reader, names, state);
        }
        foreach (string name in audit.AbandonedPartialFiles(_full?.Name))
            Pruner.RecordFailure(await job.TryDeleteAsync(name).InPlace());
        foreach (HistoryReplacement marker in audit.MissingMarkers)
            await job.SaveAsync(marker.ToString(), []).InPlace();
        state = state with { Origin = 0, SharedRevision = 0 };
        if (!audit.IsChainComplete)
        {
            if (state.Full is not null)
                BackupLog.Gap(_settings.Logger, Self, $"{_settings.Target} lacks files that lead to {state.Last}; is it shared by all members?");
            return (state with { Last = null, Full = null }, audit);
        }
        _check.Enqueue(state.Full!, audit.History.Between(state.Full!, state.Last!));
        return (state.Generation != 0 ? state : InferSchedule(state, audit.History), audit);
    }

    // Leaders of earlier builds do not record the full backup schedule, so derive it from the file names.
    private BackupState InferSchedule(BackupState state, BackupHistory history) => state with
    {
        Generation = history.Fulls.LastOrDefault(static full => full.Generation > 0)?.Generation ?? 1,
        FullAge = TimeSpan.FromTicks(Math.Clamp((_settings.Now - state.Full!.Time).Ticks, 0, _settings.FullInterval.Ticks)),
    };

    private async Task<BackupState> SaveAsync(BackupJob job, BackupState state, TargetAudit? audit, DateTimeOffset startedAt, bool isLast)
    {
        ChangeSource source = new(job);
        BackupName? last = state.Last is { } recorded && recorded.Revision >= source.CompactedRevision ? recorded : null;
        bool isChanged = last?.Revision != source.Revision || state.Digests != source.Digests || audit is { IsSuperseded: true };
        bool isFullDue = state.Generation == 0 || state.FullAge >= _settings.FullInterval;
        bool mayBegin = _full is null && (isLast || _node.Time.GetElapsedTime(_cooldown.Since) >= _cooldown.Time);
        bool followsErasure = _machine.Store.ErasedRevision > state.ErasedRevision;
        FullBackup? full = null;
        if (mayBegin && (last is null || state.Full is null || (!isLast && ((isChanged && isFullDue) || state.HasMixedKeys || followsErasure))))
        {
            if (last is null && state.Last is { } lastSaved)
                BackupLog.Gap(_settings.Logger, Self, $"revisions {lastSaved.Revision + 1} to {source.CompactedRevision} were compacted unsaved");
            job.CloseView();
            _full = full = BeginFull(state, isFullDue ? BackupName.NextGeneration(state.Generation) : 0);
            source = new ChangeSource(job);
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
            _record.RequireLeadership();
            BackupName name = new(state.History, NextTimestamp(state.Last), from, source.Revision, full?.Name.Id ?? NewFileId(), last?.Id ?? 0);
            long afterIndex = last is null ? full!.Index : state.Index;
            IEnumerable<ReadOnlyMemory<byte>> content =
                source.Read(from, full is null ? state.Digests : null, _machine.Settings.Journal!, afterIndex);
            await job.SaveAsync(name, Compresses ? ChangeCompression.Compress(content) : content).InPlace();
            state = state with { Last = name, Full = last is null ? null : state.Full, Digests = source.Digests, Index = source.Index };
            // A restore would still prefer a side branch to the new file. Audit again, so that the next round writes a file that wins.
            if (audit is { IsSuperseded: true } && audit.History.With(name).Head != name)
            {
                _roundsSinceAudit = RoundsPerAuditMax;
                return state;
            }
        }
        return state.Full is null ? state : state with { LastGood = startedAt, GoodRevision = source.Revision };
    }

    private FullBackup BeginFull(BackupState state, long generation)
    {
        _reader.Use(_ =>
        {
            _machine.Checkpoint();
            return true;
        });
        long id = BackupName.FullId(generation, _node.DrawNumber());
        return new FullBackup(NewJob(), Compresses, revision => new BackupName(state.History, NextTimestamp(state.Last), 0, revision, id, 0));
    }

    // Keeps timestamps increasing despite small clock skew between leaders. After a large skew, uses the current time, so that the error does not
    // persist.
    private DateTimeOffset NextTimestamp(BackupName? last) =>
        _settings.Now is var now && now <= last?.Time && last.Time - now < BackupName.SkewMax ? last.Time.AddMilliseconds(1) : now;

    private long NewFileId() => (_node.DrawNumber() & BackupName.IdMask) | 1;
}
