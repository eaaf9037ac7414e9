using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// Checks the Restore property: every revision or time that the catalog offers restores exactly the state that the cluster had then. A restore may be
/// refused only if a file is damaged or incomplete, or the request is ambiguous.
/// </summary>
/// <param name="site">The cluster whose backups are checked.</param>
/// <param name="random">Chooses the samples.</param>
internal sealed class RestoreCheck(BackupSite site, SplittableRandom random)
{
    private SimulatedTarget Target => site.Target;

    private IEnumerable<SavedFile> Changes => Target.Files.Values.Where(static file => file.Name is { IsFull: false });

    /// <summary>The newest file that the cluster has reported as saved.</summary>
    private SavedFile? Newest => Target.Written.Where(file => IsRecorded(file) && !file.Name!.IsFull).MaxBy(static file => file.Index);

    /// <summary>The options that select this cluster's backup history, or null before its first backup.</summary>
    public RestoreOptions? Own => Newest is { } file ? new() { Target = Target, History = BackupName.Describe(file.Name!.History) } : null;

    /// <summary>Checks the newest state, the restore window, and some revisions and times.</summary>
    public void CheckAll(int samples)
    {
        if (Target.IsDistorted || Own is not { } own)
            return;
        SavedFile? garbled = Target.Written.Find(file => file.IsGarbled && IsRecorded(file));
        Require(garbled is null, $"{garbled?.Name} was reported as saved, but the target has corrupted it.");
        CheckNewest(mayBeAmbiguous: true);
        BackupRange[] ranges = [.. Examine().Ranges.Where(range => range.History == own.History)];
        SavedFile[] files = [.. Changes.Where(file => file.Name!.History == Newest!.Name!.History).OrderBy(static file => file.Index)];
        // Require only a quarter of the window, because clocks may run twice as fast, and every failover counts as one backup interval.
        CheckWindow(share: 0.25);
        for (int sample = 0; sample < samples && ranges.Length > 0; sample++)
        {
            BackupRange range = ranges[random.Next(ranges.Length)];
            CheckRevision(own with { Revision = range.FirstRevision + random.Next(range.LastRevision - range.FirstRevision + 1) }, files);
            CheckTime(own with { Time = files[random.Next(files.Length)].Time.AddMilliseconds(5) }, files);
        }
        CheckTime(own with { Time = site.Now.AddMilliseconds(5) }, files);
    }

    /// <summary>
    /// Checks that a restore without a revision gives what the cluster saved last, and never the state of a drill or an abandoned copy.
    /// </summary>
    public void CheckNewest(bool mayBeAmbiguous)
    {
        if (Target.IsDistorted || Newest is not { } newest)
            return;
        try
        {
            RestorePoint point = Find(new RestoreOptions { Target = Target });
            SavedFile file = FileOf(point);
            Require(file.Ledger == site.Ledger || file == newest, $"The newest state is {file.Name}, which this cluster has not saved.");
            bool isUnfinished = !Target.Files.Values.Any(other => other.Name is { IsFull: true } full && full.History == newest.Name!.History);
            Require(
                file.Index >= newest.Index || (isUnfinished && point.Warning is not null),
                $"The newest state is {file.Name}, although {newest.Name} was saved later.");
            Compare(point);
        }
        catch (RaftKvException refusal)
        {
            bool listsBoth = refusal.Message.Contains("several clusters", StringComparison.Ordinal)
                && refusal.Message.Contains(Own!.History!, StringComparison.Ordinal);
            Require((mayBeAmbiguous && listsBoth) || IsOfFile(refusal), $"Restoring the newest state failed: {refusal.Message}");
        }
    }

    /// <summary>Checks that retention keeps every state for at least the given share of the restore window.</summary>
    public void CheckWindow(double share)
    {
        TimeSpan least = share * (BackupSite.Keep - 1) * BackupSite.FullInterval;
        SavedFile? gone = Target.Written.Find(file => file.DeletedAt - file.Time < least && IsRecorded(file) && !HasLostItsChanges(file));
        Require(gone is null, $"{gone?.Name} was deleted {(gone?.DeletedAt - gone?.Time)?.TotalSeconds} s after it was saved.");
    }

    public RestorePoint Find(RestoreOptions options) =>
        RestorePoint.Find(options, new InstantScheduler(site.Now, random), null, Target.Keys.Open(), default);

    public BackupReport Examine() =>
        BackupReport.Examine(new BackupReader(Target, new InstantScheduler(site.Now, random), null, default) { Keys = Target.Keys.Open() }, null);

    /// <summary>Compares a restored store with the state that the cluster had.</summary>
    public void Compare(RestorePoint point, MvccStore restored)
    {
        using MvccReadTransaction view = restored.BeginRead();
        StoreState found = StoreState.Read(view, 0);
        site.Cluster.Exercised?.Invoke(Feature.Restore);
        SavedFile file = FileOf(point);
        bool isWhole = point.Revision == file.Name!.Revision;
        StoreState[] had = [.. file.Ledger.States.Where(state => state.Revision == point.Revision && state.Index <= file.Index)];
        string where = $"Revision {point.Revision} from {file.Name}";
        Require(had.Length > 0, $"{where} never existed.");
        foreach (string key in had[^1].Keys.Keys.Union(found.Keys.Keys))
        {
            (string Value, string Facts) wanted = had[^1].Keys.GetValueOrDefault(key), got = found.Keys.GetValueOrDefault(key);
            // A cache entry's value may have left the history before it was saved.
            bool mayLack = !isWhole && key.StartsWith(BackupActions.CachePrefix, StringComparison.Ordinal)
                && (wanted.Value?.StartsWith(BackupActions.CacheMark, StringComparison.Ordinal) == true || (wanted.Value == "" && !IsExact(file)));
            Require(wanted == got || (mayLack && got.Value is null), $"{where} has {key} = {got}, but the cluster had {wanted}.");
        }
        foreach ((long lease, long left) in found.Remaining.Where(one => had[^1].Leases == found.Leases || had[^1].HasKeysOf(one.Key)))
            Require(left >= had[^1].Remaining[lease],
                $"{where} restores lease {lease} with {left} ms remaining, but the lease had {had[^1].Remaining[lease]} ms.");
        foreach (long lease in had[^1].Remaining.Keys.Where(lease => had[^1].HasKeysOf(lease) && found.HasKeysOf(lease)))
            Require(found.TimesToLive[lease] == had[^1].TimesToLive[lease], $"{where} restores lease {lease} with a different time to live.");
        if (isWhole || IsExact(file))
        {
            Require(
                had.Any(state => (!isWhole || state == had[^1])
                    && (state.Leases ?? found.Leases, state.Records, state.Settings) == (found.Leases, found.Records, found.Settings)),
                $"{where} has leases [{found.Leases}] and records [{found.Records} {found.Settings}], "
                + $"but the cluster had [{had[^1].Leases}] and [{had[^1].Records} {had[^1].Settings}].");
            return;
        }
        // Also accept the file's final records: a restarted leader cannot know that a record was changed and changed back between two files.
        Require(
            had.Any(state => state.Records == found.Records) || file.Ledger.States.Last(state => state.Index <= file.Index).Records == found.Records,
            $"{where} has records [{found.Records}], but the cluster had [{had[^1].Records}].");
    }

    private static void Require(bool holds, string breach)
    {
        if (!holds)
            throw new SimulationException($"Restore: {breach}");
    }

    private bool IsRecorded(SavedFile file) => file.Name is { } name && site.Ledger.Recorded.Contains(name);

    // A full backup cannot be restored without the changes file that has its ID. If a fault removed that file, the backup may be deleted early.
    private bool HasLostItsChanges(SavedFile file) => file.Name is { IsFull: true } full && Target.Written.Exists(changes =>
        changes is { Name: { IsFull: false } name, DeletedAt: null } && name.Id == full.Id && !Target.Files.ContainsValue(changes));

    private SavedFile FileOf(RestorePoint point) => Target.Files[point.File];

    // Whether one leader wrote both this file and its parent in one term, and so saw every change in between.
    private bool IsExact(SavedFile file) =>
        Target.Written.Exists(parent => parent.Name is { IsFull: false } name && name.Id == file.Name!.Parent && parent.Writer == file.Writer);

    // Whether a missing or unusable file justifies the refusal. On an undamaged target, that can only be a full backup that was never reported as
    // saved.
    private bool IsOfFile(RaftKvException refusal) => Target.IsDamaged
        ? refusal.Message.Contains(".changes", StringComparison.Ordinal) || refusal.Message.Contains(".full", StringComparison.Ordinal)
        : refusal.Message.Contains("lacks the full backup", StringComparison.Ordinal)
            || Target.Written.Exists(file => file.Name is { IsFull: true } && !IsRecorded(file)
                && refusal.Message.Contains(file.Name, StringComparison.Ordinal));

    private void Compare(RestorePoint point)
    {
        using MemoryDirectory directory = new();
        using MvccStore store = point.Build(directory, new KeyValueStoreOptions(), random.Chance(0.2) ? 0 : StoreRecovery.RevisionBump, null);
        Compare(point, store);
    }

    private void CheckRevision(RestoreOptions options, SavedFile[] files)
    {
        RestorePoint? point = null;
        try
        {
            point = Find(options);
            Require(point.Revision == options.Revision, $"Revision {options.Revision} was requested, but revision {point.Revision} was restored.");
            SavedFile? last = files.LastOrDefault(file => file.Name!.Revision == options.Revision && IsRecorded(file) && !file.IsOutdated);
            Require(Target.IsDamaged || !(FileOf(point).Index < last?.Index), $"{point.File} is restored, although {last?.Name} was saved later.");
            Compare(point);
        }
        catch (RaftKvException refusal)
        {
            bool isUnknown = point is not null && !IsExact(FileOf(point)) && refusal.Message.Contains("records", StringComparison.Ordinal);
            bool isUnusable = (point is not null || Target.IsDamaged) && IsOfFile(refusal);
            Require(isUnknown || isUnusable, $"Revision {options.Revision} is listed as restorable, but restoring it failed: {refusal.Message}");
        }
    }

    private void CheckTime(RestoreOptions options, SavedFile[] files)
    {
        // Check a restore by time only if the first and last files have correct times, because only then is a wrong clock detectable.
        SavedFile[] chain = [.. files.Where(IsRecorded)];
        if (Target.IsDamaged || chain.Length == 0 || !Array.TrueForAll([chain[0], chain[^1], files[0], files[^1]], file => file.IsClockRight))
            return;
        SavedFile? last = chain.LastOrDefault(file => file.Time <= options.Time);
        try
        {
            SavedFile file = FileOf(Find(options));
            Require(
                file.Time <= options.Time && !(file.Ledger == site.Ledger && file.Index < last?.Index),
                $"Restoring to {BackupName.Describe(options.Time!.Value)} selected {file.Name}, "
                + $"although {last?.Name} was the last file saved by then.");
        }
        catch (RaftKvException refusal)
        {
            bool isOfClock = refusal.Message.Contains("clock", StringComparison.Ordinal) && files.Any(file => !file.IsClockRight)
                && (options.Time < site.Now || files.Any(file => !file.IsClockRight && file.Name!.Time < site.Now));
            Require(
                last is null or { IsOutdated: true } || isOfClock || IsOfFile(refusal),
                $"Restoring to {BackupName.Describe(options.Time!.Value)} failed: {refusal.Message}");
        }
    }
}
