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

    private IEnumerable<SimulatedBackupFile> ChangeFiles => Target.Files.Values.Where(static file => file.Name is { IsFullBackup: false });

    /// <summary>The newest file that the cluster has reported as saved.</summary>
    private SimulatedBackupFile? NewestSavedChangeFile =>
        Target.AllWrittenFiles.Where(file => IsReportedAsSaved(file) && !file.Name!.IsFullBackup).MaxBy(static file => file.WriterAppliedIndex);

    /// <summary>The options that select this cluster's backup history, or null before its first backup.</summary>
    public RestoreOptions? RestoreOptionsForThisCluster =>
        NewestSavedChangeFile is { } file ? new() { Target = Target, History = BackupFileName.ToDisplayString(file.Name!.HistoryId) } : null;

    /// <summary>Checks the newest state, the restore window, and some revisions and times.</summary>
    public void CheckAll(int sampleCount)
    {
        if (Target.HasBackupOfCorruptState || RestoreOptionsForThisCluster is not { } restoreOptions)
            return;
        SimulatedBackupFile? garbledFile = Target.AllWrittenFiles.Find(file => file.IsGarbled && IsReportedAsSaved(file));
        Require(garbledFile is null, $"{garbledFile?.Name} was reported as saved, although the backup target stored a corrupt copy.");
        CheckLatestRestore(mayBeAmbiguous: true);
        BackupRange[] ranges = [.. BuildReport().Ranges.Where(range => range.History == restoreOptions.History)];
        SimulatedBackupFile[] files =
            [.. ChangeFiles.Where(file => file.Name!.HistoryId == NewestSavedChangeFile!.Name!.HistoryId).OrderBy(
                static file => file.WriterAppliedIndex)];
        // Require only a quarter of the window, because clocks may run twice as fast, and every failover counts as one backup interval.
        CheckRetentionWindow(fraction: 0.25);
        for (int sample = 0; sample < sampleCount && ranges.Length > 0; sample++)
        {
            BackupRange range = ranges[random.Next(ranges.Length)];
            CheckRestoreByRevision(
                restoreOptions with { Revision = range.FirstRevision + random.Next(range.LastRevision - range.FirstRevision + 1) }, files);
            CheckRestoreByTime(restoreOptions with { Time = files[random.Next(files.Length)].UploadStartTime.AddMilliseconds(5) }, files);
        }
        CheckRestoreByTime(restoreOptions with { Time = environment.TrueWallTime.AddMilliseconds(5) }, files);
    }

    /// <summary>
    /// Checks that a restore without a revision gives what the cluster saved last, and never the state of a drill or an abandoned copy.
    /// </summary>
    public void CheckLatestRestore(bool mayBeAmbiguous)
    {
        if (Target.HasBackupOfCorruptState || NewestSavedChangeFile is not { } newestFile)
            return;
        try
        {
            RestorePoint point = FindRestorePoint(new RestoreOptions { Target = Target });
            SimulatedBackupFile file = GetLastChangeFile(point);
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
        catch (RaftKvException restoreError)
        {
            bool errorListsBothClusters = restoreError.Message.Contains("several clusters", StringComparison.Ordinal)
                && restoreError.Message.Contains(RestoreOptionsForThisCluster!.History!, StringComparison.Ordinal);
            Require(
                (mayBeAmbiguous && errorListsBothClusters)
                    || IsCausedByBadFile(restoreError), $"Restoring the latest backup failed: {restoreError.Message}");
        }
    }

    /// <summary>Checks that retention keeps every state for at least the given share of the restore window.</summary>
    public void CheckRetentionWindow(double fraction)
    {
        TimeSpan minimumAge = fraction * (SimulatedBackupEnvironment.FullBackupsKept - 1) * SimulatedBackupEnvironment.FullBackupInterval;
        SimulatedBackupFile? deletedFile = Target.AllWrittenFiles.Find(
            file => file.DeletedAt - file.UploadStartTime < minimumAge && IsReportedAsSaved(file) && !IsChangeFileLost(file));
        Require(deletedFile is null,
            $"{deletedFile?.Name} was deleted {(deletedFile?.DeletedAt - deletedFile?.UploadStartTime)?.TotalSeconds} s after it was saved, which is "
            + "earlier than the backup retention allows.");
    }

    public RestorePoint FindRestorePoint(RestoreOptions options) =>
        RestorePoint.Find(
            options with { AllowsPlainFiles = Target.EncryptionKeys.HasPlainFiles }, new OfflineRestoreScheduler(environment.TrueWallTime, random),
            null, Target.EncryptionKeys.CreateRestoreKeys(), default);

    public BackupReport BuildReport() =>
        BackupReport.Examine(
            new BackupReader(Target, new OfflineRestoreScheduler(environment.TrueWallTime, random), null, default)
            {
                DecryptionKeys = Target.EncryptionKeys.CreateRestoreKeys(),
            }, null);

    /// <summary>Compares a restored store with the state that the cluster had.</summary>
    public void CompareWithLedger(RestorePoint point, MvccStore restoredStore)
    {
        environment.Cluster.ActiveCheckers.Add(typeof(RestoreChecker));
        using MvccReadTransaction view = restoredStore.BeginRead();
        ComparableStoreContents actualState = ComparableStoreContents.Read(view, 0);
        environment.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Restore);
        SimulatedBackupFile file = GetLastChangeFile(point);
        bool isLastRevisionOfFile = point.Revision == file.Name!.Revision;
        ComparableStoreContents[] expectedStates =
            [.. file.Ledger.States.Where(state => state.Revision == point.Revision && state.Index <= file.WriterAppliedIndex)];
        string restoreDescription = $"Revision {point.Revision} from {file.Name}";
        Require(expectedStates.Length > 0, $"{restoreDescription} never existed.");
        foreach (string key in expectedStates[^1].Keys.Keys.Union(actualState.Keys.Keys))
        {
            (string Value, string Facts) expectedEntry = expectedStates[^1].Keys.GetValueOrDefault(key), actualEntry =
                actualState.Keys.GetValueOrDefault(key);
            // A cache entry's value may have left the history before it was saved.
            bool mayBeMissing = !isLastRevisionOfFile && key.StartsWith(BackupWorkloadActions.CacheKeyPrefix, StringComparison.Ordinal)
                && (expectedEntry.Value?.StartsWith(BackupWorkloadActions.CacheValuePrefix, StringComparison.Ordinal) == true
                    || (expectedEntry.Value == "" && !HasSameWriterAsParent(file)));
            Require(expectedEntry == actualEntry
                || (mayBeMissing && actualEntry.Value is null),
                $"{restoreDescription} has {key} = {actualEntry}, but the cluster had {expectedEntry}.");
        }
        foreach ((long leaseId, long remainingMillis) in actualState.LeaseRemainingMillis.Where(
            pair => expectedStates[^1].Leases == actualState.Leases || expectedStates[^1].HasKeysWithLease(pair.Key)))
        {
            Require(remainingMillis >= expectedStates[^1].LeaseRemainingMillis[leaseId],
                $"{restoreDescription} restores lease {leaseId} with {remainingMillis} ms remaining, "
                    + $"but the lease had {expectedStates[^1].LeaseRemainingMillis[leaseId]} ms.");
        }
        foreach (long leaseId in expectedStates[^1].LeaseRemainingMillis.Keys.Where(
            leaseId => expectedStates[^1].HasKeysWithLease(leaseId) && actualState.HasKeysWithLease(leaseId)))
        {
            // Only the journal knows such a lease, and a new writer may lack it. The restore must then release the lock, or warn about the keys.
            bool isKnownToBeMissing = !HasSameWriterAsParent(file)
                && file.Ledger.HasForgottenLease(leaseId, expectedStates[^1].Index, file.WriterAppliedIndex)
                && (actualState.LeaseTtlMillis[leaseId] == MissingLeaseRestorer.DefaultLockTtlMillis
                    || point.Warning?.Contains($"{leaseId:x}", StringComparison.Ordinal) == true);
            Require(
                isKnownToBeMissing || actualState.LeaseTtlMillis[leaseId] == expectedStates[^1].LeaseTtlMillis[leaseId],
                $"{restoreDescription} restores lease {leaseId} with a time to live of {actualState.LeaseTtlMillis[leaseId]} ms, "
                    + $"but the lease had {expectedStates[^1].LeaseTtlMillis[leaseId]} ms.");
        }
        if (isLastRevisionOfFile || HasSameWriterAsParent(file))
        {
            Require(
                expectedStates.Any(
                    state => (!isLastRevisionOfFile || state == expectedStates[^1])
                        && (state.Leases ?? actualState.Leases, state.Records, state.Settings)
                            == (actualState.Leases, actualState.Records, actualState.Settings)),
                $"{restoreDescription} has leases [{actualState.Leases}] and records [{actualState.Records} {actualState.Settings}], "
                    + $"but the cluster had [{expectedStates[^1].Leases}] and [{expectedStates[^1].Records} {expectedStates[^1].Settings}].");
            return;
        }
        // Also accept the file's final records: a restarted leader cannot know that a record was changed and changed back between two files.
        Require(
            expectedStates.Any(state => state.Records == actualState.Records)
                || file.Ledger.States.Last(state => state.Index <= file.WriterAppliedIndex).Records == actualState.Records,
            $"{restoreDescription} has records [{actualState.Records}], but the cluster had [{expectedStates[^1].Records}].");
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException($"Restore: {violation}");
    }

    private bool IsReportedAsSaved(SimulatedBackupFile file) => file.Name is { } name && environment.Ledger.SavedBackups.Contains(name);

    // A full backup cannot be restored without the changes file that has its ID. If a fault removed that file, the backup may be deleted early.
    private bool IsChangeFileLost(SimulatedBackupFile file) => file.Name is { IsFullBackup: true } fullBackupName
        && Target.AllWrittenFiles.Exists(changeFile =>
        changeFile is { Name: { IsFullBackup: false } name, DeletedAt: null } && name.Id == fullBackupName.Id
            && !Target.Files.ContainsValue(changeFile));

    private SimulatedBackupFile GetLastChangeFile(RestorePoint point) => Target.Files[point.LastChangeFile];

    // Whether one leader wrote both this file and its parent in one term, and so saw every change in between.
    private bool HasSameWriterAsParent(SimulatedBackupFile file) =>
        Target.AllWrittenFiles.Exists(
            parent => parent.Name is { IsFullBackup: false } name && name.Id == file.Name!.ParentId && parent.Writer == file.Writer);

    // Whether a missing or unusable file justifies the refusal. On an undamaged target, that can only be a full backup that was never reported as
    // saved.
    private bool IsCausedByBadFile(RaftKvException restoreError) => Target.WasAnyFileDamaged
        ? restoreError.Message.Contains(".changes", StringComparison.Ordinal) || restoreError.Message.Contains(".full", StringComparison.Ordinal)
        : restoreError.Message.Contains("lacks the full backup", StringComparison.Ordinal)
            || Target.AllWrittenFiles.Exists(file => file.Name is { IsFullBackup: true } && !IsReportedAsSaved(file)
                && restoreError.Message.Contains(file.Name, StringComparison.Ordinal));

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
            Require(Target.WasAnyFileDamaged || !(GetLastChangeFile(point).WriterAppliedIndex < lastEligibleFile?.WriterAppliedIndex),
                $"{point.LastChangeFile} was restored, although {lastEligibleFile?.Name} is a newer backup of the same revision.");
            CompareWithLedger(point);
        }
        catch (RaftKvException restoreError)
        {
            bool isCausedByWriterChange = point is not null && !HasSameWriterAsParent(GetLastChangeFile(point))
                && restoreError.Message.Contains("records", StringComparison.Ordinal);
            bool isFileUnusable = (point is not null || Target.WasAnyFileDamaged) && IsCausedByBadFile(restoreError);
            Require(
                isCausedByWriterChange || isFileUnusable,
                $"Revision {options.Revision} is listed as restorable, but restoring it failed: {restoreError.Message}");
        }
    }

    private void CheckRestoreByTime(RestoreOptions options, SimulatedBackupFile[] files)
    {
        // Check a restore by time only if the first and last files have correct times, because only then is a wrong clock detectable.
        SimulatedBackupFile[] savedFiles = [.. files.Where(IsReportedAsSaved)];
        if (Target.WasAnyFileDamaged || savedFiles.Length == 0
            || !Array.TrueForAll([savedFiles[0], savedFiles[^1], files[0], files[^1]], file => file.WasWriterClockCorrect))
            return;
        SimulatedBackupFile? lastEligibleFile = savedFiles.LastOrDefault(file => file.UploadStartTime <= options.Time);
        try
        {
            SimulatedBackupFile file = GetLastChangeFile(FindRestorePoint(options));
            Require(
                file.UploadStartTime <= options.Time
                    && !(file.Ledger == environment.Ledger && file.WriterAppliedIndex < lastEligibleFile?.WriterAppliedIndex),
                $"Restoring to {BackupFileName.ToDisplayString(options.Time!.Value)} selected {file.Name}, "
                + $"although {lastEligibleFile?.Name} was the last file saved by then.");
        }
        catch (RaftKvException restoreError)
        {
            bool isCausedByClock = restoreError.Message.Contains("clock", StringComparison.Ordinal) && files.Any(file => !file.WasWriterClockCorrect)
                && (options.Time < environment.TrueWallTime
                    || files.Any(file => !file.WasWriterClockCorrect && file.Name!.CapturedAt < environment.TrueWallTime));
            // Pruning deletes the newest file of an expired chain first. Without the next file, the product cannot tell the state at that time.
            bool isPruned = Target.AllWrittenFiles.FirstOrDefault(
                file => file.UploadStartTime > options.Time && (file.WasDeletionAttempted || savedFiles.Contains(file)))
                is { WasDeletionAttempted: true };
            Require(
                lastEligibleFile is null or { WasDeletionAttempted: true } || isPruned || isCausedByClock || IsCausedByBadFile(restoreError),
                $"Restoring to {BackupFileName.ToDisplayString(options.Time!.Value)} failed: {restoreError.Message}");
        }
    }
}
