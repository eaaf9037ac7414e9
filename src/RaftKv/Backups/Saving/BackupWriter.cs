using System.Text;
using RaftKv.Calls;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Backups;

/// <summary>
/// Saves backups for one term in which this member leads, a round at a time. Each round goes on from the file on record and puts its own on record,
/// unless another leader has been there since: then its file is a branch that nothing follows.
/// </summary>
internal sealed class BackupWriter(
    IRaftNode node, KeyValueStateMachine machine, StoreReader reader, StoreRecords records, BackupSettings settings, BackupThreads threads)
{
    // Each round looks for the last file and the full backup. Those between take a list of all, which is made less often the longer it is.
    private const int RoundsPerAuditMax = 60;
    private const int FilesPerRound = 100;

    // Of so many files that a restore needs, each round looks at the end.
    private const int EndsPerRound = 16;

    // Full backups that fail, or follow gaps, take at most a fifth of the time.
    private const int RestPerFull = 4;

    private const int FailureLengthMax = 300;

    private readonly Queue<BackupName> _unchecked = new();
    private volatile FullBackup? _full;
    private int _roundsToAudit;
    private (long Since, TimeSpan Time) _rest;
    private string? _fullFailure;
    private bool _isPruningDue;

    public Term Term { get; } = node.Status.Raft.Term;

    /// <summary>The full backup that is under way, or has ended and is not on record yet.</summary>
    public FullBackup? Full => _full;

    private NodeId Self => node.Status.NodeId;

    /// <summary>Saves what has changed, and begins a full backup if one is due.</summary>
    /// <returns>What is on record afterwards.</returns>
    public async Task<BackupState> RoundAsync(BackupJob job)
    {
        DateTimeOffset began = settings.Now;
        await threads.Wait(node.ReadBarrierAsync());
        try
        {
            BackupState state = await CheckEndsAsync(job, await AuditAsync(job, TakeFull(await ClaimAsync().InPlace())).InPlace()).InPlace();
            state = await SaveAsync(job, state, began).InPlace() with { Failure = _fullFailure, FailedAt = _fullFailure is null ? null : began };
            state = await RecordAsync(state).InPlace();
            if (_full is { Job.Running: null } due)
                due.Start();
            if (_isPruningDue && state.Full is { } newest)
                await PruneAsync(job, newest).InPlace();
            return state;
        }
        catch
        {
            _roundsToAudit = 0;
            throw;
        }
        finally
        {
            // A full backup counts only with its changes on record.
            if (_full is { Job.Running: null } unused)
            {
                unused.Job.Release();
                _full = null;
            }
        }
    }

    /// <summary>Tells all members that saving fails.</summary>
    /// <exception cref="RaftKvException">They cannot be told.</exception>
    public Task<BackupState> FailAsync(string failure)
    {
        BackupState state = reader.Read(BackupState.Read);
        return RecordAsync(state with { Failure = Announce(failure, state.Failure), FailedAt = settings.Now });
    }

    private string Announce(string failure, string? known)
    {
        failure = failure.Length > FailureLengthMax ? failure[..FailureLengthMax] : failure;
        if (known is null)
            BackupLog.Failed(settings.Logger, Self, failure);
        return failure;
    }

    // A cluster that was restored or forced anew has another identity or name, and may differ from what the files of its record hold.
    private async Task<BackupState> ClaimAsync()
    {
        BackupState state = reader.Read(BackupState.Read);
        uint own = Crc32C.Compute(Encoding.UTF8.GetBytes($"{settings.ClusterId} {node.Status.Raft.Configuration.Identity:x}"));
        if (state.History != 0 && (uint)state.History == own)
            return state;
        ulong family = (state.History != 0 ? state.History : (ulong)node.DrawNumber()) >> 32;
        return await RecordAsync(new BackupState { Version = state.Version, History = (family << 32) | own }).InPlace();
    }

    private BackupState TakeFull(BackupState state)
    {
        if (_full is not { Job.Running.IsCompleted: true } ended)
            return state;
        _full = null;
        _rest = (node.Time.GetTimestamp(), RestPerFull * ended.Job.Duration);
        if (ended.Job.Running!.Exception?.GetBaseException() is { } failure)
        {
            _fullFailure = Announce(ended.Job.IsCancelled ? $"{ended.Name} made no progress for {settings.Timeout}." : failure.Message, _fullFailure);
            _rest.Time += settings.Interval;
            return state;
        }
        BackupLog.FullSaved(settings.Logger, Self, ended.Name.ToString());
        (_fullFailure, _isPruningDue, _roundsToAudit) = (null, true, 0);
        _unchecked.Clear();
        return state.Full is null && state.Last is { } last
            ? state with { Full = ended.Name, LastGood = last.Time, GoodRevision = last.Revision }
            : state with { Full = ended.Name };
    }

    // Changes are of use only behind all that came before them, in this member's target.
    private async Task<BackupState> AuditAsync(BackupJob job, BackupState state)
    {
        if (_roundsToAudit-- > 0 && state is { Last: { } last, Full: { } full } && await job.HasAsync(last).InPlace() && await job.HasAsync(full).InPlace())
            return state;
        // Until the full backup is whole there is nothing to find.
        if (_full is not null && state.Full is null)
            return state;
        IReadOnlyList<string> names = await job.List();
        _roundsToAudit = Math.Min(RoundsPerAuditMax, names.Count / FilesPerRound);
        foreach (string name in names.Where(name => IsLeftOver(name, state.History)))
            await job.Delete(name);
        BackupHistory history = new(state.History, BackupHistory.Parse(names));
        if (state.Last is { } known && history.Has(known) && history.FullsBefore(known).FirstOrDefault() is { } found)
        {
            if (_unchecked.Count == 0)
            {
                foreach (BackupName file in history.Between(found, known).Prepend(found))
                    _unchecked.Enqueue(file);
            }
            return state with { Full = found };
        }
        if (state.Full is not null)
            BackupLog.Gap(settings.Logger, Self, $"{settings.Target} lacks files that lead to {state.Last}; is it shared by all members?");
        return state with { Last = null, Full = null };
    }

    // Each file was read back when it was written. To read all again and again would cost the target too much.
    private async Task<BackupState> CheckEndsAsync(BackupJob job, BackupState state)
    {
        for (int left = EndsPerRound; left > 0 && state.Full is not null && _unchecked.TryDequeue(out BackupName? file); left--)
        {
            using Stream? opened = await job.OpenAsync(file).InPlace();
            bool? isCut = opened is null ? false : opened.CanSeek ? !BackupFrames.HasEnd(opened) : null;
            job.Step();
            if (isCut == false)
                continue;
            _unchecked.Clear();
            if (isCut is null)
                break;
            BackupLog.Gap(settings.Logger, Self, $"{file} in {settings.Target} is cut off");
            return state with { Last = null, Full = null };
        }
        return state;
    }

    private bool IsLeftOver(string name, ulong history) => name.EndsWith(FolderTarget.Partial, StringComparison.Ordinal)
        && BackupName.Parse(name[..^FolderTarget.Partial.Length]) is { } file && file.History == history && file != _full?.Name;

    private async Task<BackupState> SaveAsync(BackupJob job, BackupState state, DateTimeOffset began)
    {
        ChangeSource source = new(job);
        BackupName? last = state.Last is { } known && known.Revision >= source.CompactedRevision ? known : null;
        bool isChanged = last?.Revision != source.Revision || state.Digests != source.Digests;
        bool isFullDue = last is null || state.Full is null || (isChanged && (began - state.Full.Time).Duration() >= settings.FullInterval);
        FullBackup? full = null;
        if (isFullDue && _full is null && node.Time.GetElapsedTime(_rest.Since) >= _rest.Time)
        {
            if (last is null && state.Last is { } outrun)
                BackupLog.Gap(settings.Logger, Self, $"revisions {outrun.Revision + 1} to {source.CompactedRevision} were compacted unsaved");
            job.Release();
            _full = full = BeginFull(state);
            source = new ChangeSource(job);
        }
        long from = last?.Revision ?? full?.Name.Revision ?? 0;
        if (from == 0)
            return state;
        if (from < source.CompactedRevision)
            throw new IOException($"Revision {from + 1} was compacted while the full backup began.");
        if (isChanged || full is not null)
        {
            BackupName name = new(state.History, After(state.Last), from, source.Revision, full?.Name.Id ?? DrawId(), last?.Id ?? 0);
            await job.SaveAsync(name, source.Read(from, full is null ? state.Digests : null)).InPlace();
            state = state with { Last = name, Full = last is null ? null : state.Full, Digests = source.Digests };
        }
        return state.Full is null ? state : state with { LastGood = began, GoodRevision = source.Revision };
    }

    private FullBackup BeginFull(BackupState state)
    {
        reader.Use(_ =>
        {
            machine.Checkpoint();
            return true;
        });
        return new FullBackup(
            new BackupJob(settings.Target, reader, threads), reader, revision => new(state.History, After(state.Last), 0, revision, DrawId(), 0));
    }

    // Times rise from file to file, whatever the clocks of two leaders say.
    private DateTimeOffset After(BackupName? last) =>
        settings.Now is var now && last is not null && now <= last.Time ? last.Time.AddMilliseconds(1) : now;

    private long DrawId() => (node.DrawNumber() & BackupName.IdMask) | 1;

    private async Task PruneAsync(BackupJob job, BackupName newest)
    {
        foreach (BackupName file in new BackupHistory(newest.History, BackupHistory.Parse(await job.List())).Outdated(newest, settings.Keep))
        {
            await job.Delete(file.ToString());
            job.Step();
        }
        _isPruningDue = false;
    }

    private async Task<BackupState> RecordAsync(BackupState state)
    {
        RecordChange change = new() { Name = BackupState.RecordName, Value = state.Encode(), Version = state.Version };
        return node.Status.Raft is { Role: Role.Leader } raft && raft.Term == Term && await threads.Wait(records.ChangeAsync([change])) is { } version
            ? state with { Version = version }
            : throw new RaftKvException("Another leader saves the backups.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
    }
}
