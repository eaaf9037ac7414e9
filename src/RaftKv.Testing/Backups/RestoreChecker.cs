using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// Checks the Restore property: every revision or time that the catalog offers restores exactly the state that the cluster had then. A restore may be
/// refused only if a file is damaged or incomplete, or the request is ambiguous.
/// </summary>
/// <param name="environment">The cluster whose backups are checked.</param>
/// <param name="random">Chooses the samples.</param>
internal sealed class RestoreChecker(SimulatedBackupEnvironment environment, SplittableRandom random)
{
    private SimulatedBackupTarget Target => environment.Target;

    private IEnumerable<SimulatedBackupFile> ChangesFiles => Target.Files.Values.Where(static file => file.Name is { IsFullBackup: false });

    /// <summary>The newest file that the cluster has reported as saved.</summary>
    private SimulatedBackupFile? NewestSavedFile =>
        Target.AllWrittenFiles.Where(file => IsReportedAsSaved(file) && !file.Name!.IsFullBackup).MaxBy(static file => file.WriterAppliedIndex);

    /// <summary>The options that select this cluster's backup history, or null before its first backup.</summary>
    public RestoreOptions? RestoreOptionsForThisCluster =>
        NewestSavedFile is { } file ? new() { Target = Target, History = BackupFileName.Describe(file.Name!.HistoryId) } : null;

    /// <summary>Checks the newest state, the restore window, and some revisions and times.</summary>
    public void CheckAll(int sampleCount)
    {
        if (Target.HasBackupOfCorruptState || RestoreOptionsForThisCluster is not { } ownOptions)
            return;
        SimulatedBackupFile? garbledFile = Target.AllWrittenFiles.Find(file => file.IsGarbled && IsReportedAsSaved(file));
        Require(garbledFile is null, $"{garbledFile?.Name} was reported as saved, although the backup target stored a corrupt copy.");
        CheckLatestRestore(mayBeAmbiguous: true);
        BackupRange[] ranges = [.. BuildReport().Ranges.Where(range => range.History == ownOptions.History)];
        SimulatedBackupFile[] files =
            [.. ChangesFiles.Where(file => file.Name!.HistoryId == NewestSavedFile!.Name!.HistoryId).OrderBy(static file => file.WriterAppliedIndex)];
        // Require only a quarter of the window, because clocks may run twice as fast, and every failover counts as one backup interval.
        CheckRetentionWindow(fraction: 0.25);
        for (int sample = 0; sample < sampleCount && ranges.Length > 0; sample++)
        {
            BackupRange range = ranges[random.Next(ranges.Length)];
            CheckRestoreByRevision(
                ownOptions with { Revision = range.FirstRevision + random.Next(range.LastRevision - range.FirstRevision + 1) }, files);
            CheckRestoreByTime(ownOptions with { Time = files[random.Next(files.Length)].UploadStartTime.AddMilliseconds(5) }, files);
        }
        CheckRestoreByTime(ownOptions with { Time = environment.TrueWallTime.AddMilliseconds(5) }, files);
    }

    /// <summary>
    /// Checks that a restore without a revision gives what the cluster saved last, and never the state of a drill or an abandoned copy.
    /// </summary>
    public void CheckLatestRestore(bool mayBeAmbiguous)
    {
        if (Target.HasBackupOfCorruptState || NewestSavedFile is not { } newestFile)
            return;
        try
        {
            RestorePoint point = FindRestorePoint(new RestoreOptions { Target = Target });
            SimulatedBackupFile file = FileOf(point);
            Require(
                file.Ledger == environment.Ledger
                    || file == newestFile, $"{file.Name} was chosen as the latest backup, but another cluster saved it.");
            bool lacksFullBackup = !Target.Files.Values.Any(
                other => other.Name is { IsFullBackup: true } fullBackupName && fullBackupName.HistoryId == newestFile.Name!.HistoryId);
            Require(
                file.WriterAppliedIndex >= newestFile.WriterAppliedIndex || (lacksFullBackup && point.Warning is not null),
                $"{file.Name} was chosen as the latest backup, although {newestFile.Name} was saved later.");
            CompareWithLedger(point);
        }
        catch (RaftKvException refusal)
        {
            bool errorListsBothClusters = refusal.Message.Contains("several clusters", StringComparison.Ordinal)
                && refusal.Message.Contains(RestoreOptionsForThisCluster!.History!, StringComparison.Ordinal);
            Require(
                (mayBeAmbiguous && errorListsBothClusters) || IsCausedByBadFile(refusal), $"Restoring the latest backup failed: {refusal.Message}");
        }
    }

    /// <summary>Checks that retention keeps every state for at least the given share of the restore window.</summary>
    public void CheckRetentionWindow(double fraction)
    {
        TimeSpan minimumAge = fraction * (SimulatedBackupEnvironment.FullBackupsKept - 1) * SimulatedBackupEnvironment.FullBackupInterval;
        SimulatedBackupFile? deletedFile = Target.AllWrittenFiles.Find(
            file => file.DeletedAt - file.UploadStartTime < minimumAge && IsReportedAsSaved(file) && !IsChangesFileLost(file));
        Require(deletedFile is null,
            $"{deletedFile?.Name} was deleted {(deletedFile?.DeletedAt - deletedFile?.UploadStartTime)?.TotalSeconds} s after it was saved, which is "
            + "earlier than the backup retention allows.");
    }

    public RestorePoint FindRestorePoint(RestoreOptions options) =>
        RestorePoint.Find(options, new OfflineRestoreScheduler(environment.TrueWallTime, random), null, Target.Keys.CreateRestoreKeys(), default);

    public BackupReport BuildReport() =>
        BackupReport.Examine(
            new BackupReader(Target, new OfflineRestoreScheduler(environment.TrueWallTime, random), null, default)
            {
                DecryptionKeys = Target.Keys.CreateRestoreKeys(),
            }, null);

    /// <summary>Compares a restored store with the state that the cluster had.</summary>
    public void CompareWithLedger(RestorePoint point, MvccStore restoredStore)
    {
        using MvccReadTransaction view = restoredStore.BeginRead();
        ComparableStoreContents actualState = ComparableStoreContents.Read(view, 0);
        environment.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Restore);
        SimulatedBackupFile file = FileOf(point);
        bool isLastRevisionOfFile = point.Revision == file.Name!.Revision;
        ComparableStoreContents[] states =
            [.. file.Ledger.States.Where(state => state.Revision == point.Revision && state.Index <= file.WriterAppliedIndex)];
        string context = $"Revision {point.Revision} from {file.Name}";
        Require(states.Length > 0, $"{context} never existed.");
        foreach (string key in states[^1].Keys.Keys.Union(actualState.Keys.Keys))
        {
            (string Value, string Facts) expectedEntry = states[^1].Keys.GetValueOrDefault(key), actualEntry =
                actualState.Keys.GetValueOrDefault(key);
            // A cache entry's value may have left the history before it was saved.
            bool mayBeMissing = !isLastRevisionOfFile && key.StartsWith(BackupWorkloadActions.CacheKeyPrefix, StringComparison.Ordinal)
                && (expectedEntry.Value?.StartsWith(BackupWorkloadActions.CacheValuePrefix, StringComparison.Ordinal) == true
                    || (expectedEntry.Value == "" && !HasSameWriterAsParent(file)));
            Require(expectedEntry == actualEntry
                || (mayBeMissing && actualEntry.Value is null), $"{context} has {key} = {actualEntry}, but the cluster had {expectedEntry}.");
        }
        foreach ((long lease, long remainingMillis) in actualState.LeaseRemainingMillis.Where(
            pair => states[^1].Leases == actualState.Leases || states[^1].HasKeysWithLease(pair.Key)))
        {
            Require(remainingMillis >= states[^1].LeaseRemainingMillis[lease],
                $"{context} restores lease {lease} with {remainingMillis} ms remaining, "
                    + $"but the lease had {states[^1].LeaseRemainingMillis[lease]} ms.");
        }
        foreach (long lease in states[^1].LeaseRemainingMillis.Keys.Where(
            lease => states[^1].HasKeysWithLease(lease) && actualState.HasKeysWithLease(lease)))
        {
            Require(
                actualState.LeaseTtlMillis[lease] == states[^1].LeaseTtlMillis[lease],
                $"{context} restores lease {lease} with a different time to live.");
        }
        if (isLastRevisionOfFile || HasSameWriterAsParent(file))
        {
            Require(
                states.Any(state => (!isLastRevisionOfFile || state == states[^1])
                    && (state.Leases
                        ?? actualState.Leases, state.Records, state.Settings) == (actualState.Leases, actualState.Records, actualState.Settings)),
                $"{context} has leases [{actualState.Leases}] and records [{actualState.Records} {actualState.Settings}], "
                + $"but the cluster had [{states[^1].Leases}] and [{states[^1].Records} {states[^1].Settings}].");
            return;
        }
        // Also accept the file's final records: a restarted leader cannot know that a record was changed and changed back between two files.
        Require(
            states.Any(state => state.Records == actualState.Records)
                || file.Ledger.States.Last(state => state.Index <= file.WriterAppliedIndex).Records == actualState.Records,
            $"{context} has records [{actualState.Records}], but the cluster had [{states[^1].Records}].");
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException($"Restore: {violation}");
    }

    private bool IsReportedAsSaved(SimulatedBackupFile file) => file.Name is { } name && environment.Ledger.SavedBackups.Contains(name);

    // A full backup cannot be restored without the changes file that has its ID. If a fault removed that file, the backup may be deleted early.
    private bool IsChangesFileLost(SimulatedBackupFile file) => file.Name is { IsFullBackup: true } fullBackupName
        && Target.AllWrittenFiles.Exists(changes =>
        changes is { Name: { IsFullBackup: false } name, DeletedAt: null } && name.Id == fullBackupName.Id && !Target.Files.ContainsValue(changes));

    private SimulatedBackupFile FileOf(RestorePoint point) => Target.Files[point.LastChangeFile];

    // Whether one leader wrote both this file and its parent in one term, and so saw every change in between.
    private bool HasSameWriterAsParent(SimulatedBackupFile file) =>
        Target.AllWrittenFiles.Exists(
            parent => parent.Name is { IsFullBackup: false } name && name.Id == file.Name!.ParentId && parent.Writer == file.Writer);

    // Whether a missing or unusable file justifies the refusal. On an undamaged target, that can only be a full backup that was never reported as
    // saved.
    private bool IsCausedByBadFile(RaftKvException refusal) => Target.WasAnyFileDamaged
        ? refusal.Message.Contains(".changes", StringComparison.Ordinal) || refusal.Message.Contains(".full", StringComparison.Ordinal)
        : refusal.Message.Contains("lacks the full backup", StringComparison.Ordinal)
            || Target.AllWrittenFiles.Exists(file => file.Name is { IsFullBackup: true } && !IsReportedAsSaved(file)
                && refusal.Message.Contains(file.Name, StringComparison.Ordinal));

    private void CompareWithLedger(RestorePoint point)
    {
        using MemoryDirectory directory = new();
        using MvccStore store = point.BuildStore(directory, new KeyValueStoreOptions(), random.Chance(0.2) ? 0 : StoreRecovery.RevisionBump, null);
        CompareWithLedger(point, store);
    }

    private void CheckRestoreByRevision(RestoreOptions options, SimulatedBackupFile[] files)
    {
        RestorePoint? point = null;
        try
        {
            point = FindRestorePoint(options);
            Require(point.Revision == options.Revision, $"Revision {options.Revision} was requested, but revision {point.Revision} was restored.");
            SimulatedBackupFile? lastEligibleFile = files.LastOrDefault(
                file => file.Name!.Revision == options.Revision && IsReportedAsSaved(file) && !file.WasDeletionAttempted);
            Require(Target.WasAnyFileDamaged || !(FileOf(point).WriterAppliedIndex < lastEligibleFile?.WriterAppliedIndex),
                $"{point.LastChangeFile} was restored, although {lastEligibleFile?.Name} is a newer backup of the same revision.");
            CompareWithLedger(point);
        }
        catch (RaftKvException refusal)
        {
            bool isCausedByWriterChange = point is not null && !HasSameWriterAsParent(FileOf(point))
                && refusal.Message.Contains("records", StringComparison.Ordinal);
            bool isFileUnusable = (point is not null || Target.WasAnyFileDamaged) && IsCausedByBadFile(refusal);
            Require(isCausedByWriterChange
                || isFileUnusable, $"Revision {options.Revision} is listed as restorable, but restoring it failed: {refusal.Message}");
        }
    }

    private void CheckRestoreByTime(RestoreOptions options, SimulatedBackupFile[] files)
    {
        // Check a restore by time only if the first and last files have correct times, because only then is a wrong clock detectable.
        SimulatedBackupFile[] chain = [.. files.Where(IsReportedAsSaved)];
        if (Target.WasAnyFileDamaged || chain.Length == 0
            || !Array.TrueForAll([chain[0], chain[^1], files[0], files[^1]], file => file.WasWriterClockCorrect))
            return;
        SimulatedBackupFile? lastEligibleFile = chain.LastOrDefault(file => file.UploadStartTime <= options.Time);
        try
        {
            SimulatedBackupFile file = FileOf(FindRestorePoint(options));
            Require(
                file.UploadStartTime <= options.Time
                    && !(file.Ledger == environment.Ledger && file.WriterAppliedIndex < lastEligibleFile?.WriterAppliedIndex),
                $"Restoring to {BackupFileName.Describe(options.Time!.Value)} selected {file.Name}, "
                + $"although {lastEligibleFile?.Name} was the last file saved by then.");
        }
        catch (RaftKvException refusal)
        {
            bool isCausedByClock = refusal.Message.Contains("clock", StringComparison.Ordinal) && files.Any(file => !file.WasWriterClockCorrect)
                && (options.Time < environment.TrueWallTime
                    || files.Any(file => !file.WasWriterClockCorrect && file.Name!.CapturedAt < environment.TrueWallTime));
            Require(
                lastEligibleFile is null or { WasDeletionAttempted: true } || isCausedByClock || IsCausedByBadFile(refusal),
                $"Restoring to {BackupFileName.Describe(options.Time!.Value)} failed: {refusal.Message}");
        }
    }
}
