using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// Simulates the recovery after a cluster has lost all its disks. The restored cluster must work. It is then subjected to faults that the main run
/// cannot include, such as a rollback of its only directory to an older copy. Restore drills, wrong clocks, compactions and damage to the target are
/// mixed in.
/// </summary>
internal sealed class DisasterRecoveryScenario(SimulatedBackupEnvironment originalEnvironment, SplittableRandom random, bool areObjectsIntact)
    : IDisposable
{
    private const int StepCount = 5;
    private const int BackupsUntilRepairMax = 4;
    private const int BackupsUntilPruningMax = 60;

    private static readonly string ClusterId = new KeyValueStoreOptions().ClusterId;

    private RestoredCluster? _currentCluster;
    private bool _hasOtherBackupHistory = originalEnvironment.Target.AllWrittenFiles.Exists(
        file => file.Ledger != originalEnvironment.Ledger || file.Name is null);

    private RestoredCluster CurrentCluster => _currentCluster!;

    private RestoreChecker Checker => new(_currentCluster?.Environment ?? originalEnvironment, random);

    /// <summary>Restores a cluster's backups under another name, and lets the copy write and save to the same target.</summary>
    public static void RunRestoreDrill(SimulatedBackupEnvironment productionEnvironment, SplittableRandom random)
    {
        RestoreChecker checker = new(productionEnvironment, random);
        if (productionEnvironment.Target is not { HasBackupOfCorruptState: false, WasAnyFileDamaged: false, ActiveFaultName: null }
            || checker.RestoreOptionsForThisCluster is not { } restoreOptions)
            return;
        if (checker.BuildReport().Ranges.LastOrDefault(range => range.History == restoreOptions.History) is not { } range)
            return;
        RestorePoint point = checker.FindRestorePoint(restoreOptions with { Revision = range.LastRevision });
        using (RestoredCluster drillCluster = RestoredCluster.FromRestorePoint("drill", point, productionEnvironment, random))
        {
            drillCluster.RunUntilComplete(drillCluster.Store.PutAsync("drill", "").AsTask());
            drillCluster.WaitForBackup();
        }
        checker.CheckLatestRestore(mayBeAmbiguous: true);
    }

    public void Run(Func<KeyValueStore, Task> checkRestored)
    {
        if (originalEnvironment.Target.HasBackupOfCorruptState || Checker.RestoreOptionsForThisCluster is not { } restoreOptions)
            return;
        Restore(restoreOptions);
        CurrentCluster.RunUntilComplete(checkRestored(CurrentCluster.Store));
        for (int step = 0; step < StepCount; step++)
        {
            RunStep(random.Next(7));
            CurrentCluster.WaitForBackup();
            Checker.CheckLatestRestore(_hasOtherBackupHistory);
        }
        if (random.Chance(0.1))
            MakeOneFileUndeletable();
        Checker.CheckAll(sampleCount: 2);
        Checker.CheckRetentionWindow(fraction: 0.5);
        if (!CurrentCluster.HasGeneratedId && CurrentCluster.Store.HistoryMonitor.Policy.ReadLimitBytes() == 0)
        {
            throw new SimulationException(
                "Restore: the restored cluster has no history size limit, although a cluster that uses Peers must have one.");
        }
    }

    public void Dispose() => _currentCluster?.Dispose();

    private void Restore(RestoreOptions options)
    {
        RestoreChecker checker = Checker;
        RestorePoint point = checker.FindRestorePoint(options);
        if (!_hasOtherBackupHistory && random.Chance(0.3))
            LoseClusterBeforeFirstFullBackup(point);
        if (random.Chance(0.7) || point.Revision == 1)
        {
            _currentCluster = RestoredCluster.FromRestorePoint(ClusterId, point, originalEnvironment, random);
        }
        else
        {
            _currentCluster = new RestoredCluster(
                ClusterId, new Dictionary<string, byte[]>(), new ExpectedStateLedger(null), originalEnvironment, random)
            {
                HasGeneratedId = true,
            };
            CurrentCluster.RestoreAtBootstrap(options, random);
        }
        checker.CompareWithLedger(point, CurrentCluster.Machine.Store);
        if (areObjectsIntact)
            CurrentCluster.RunUntilComplete(CurrentCluster.ReplicatedCounter.ExecuteAsync(ReplicatedCounterState.IncrementCommand).AsTask());
        CurrentCluster.WaitForBackup();
    }

    // Loses a restored cluster after it has saved changes, but before its first full backup. A restore must then still choose the original history.
    private void LoseClusterBeforeFirstFullBackup(RestorePoint point)
    {
        originalEnvironment.Target.ActiveFaultName = "interrupts";
        using (RestoredCluster shortLivedCluster = RestoredCluster.FromRestorePoint(ClusterId, point, originalEnvironment, random))
        {
            KeyValueStore store = shortLivedCluster.Store;
            shortLivedCluster.Environment.Cluster.RunUntil(() => store.BackupStatus!.Failure is not null);
        }
        originalEnvironment.Target.ActiveFaultName = null;
        BackupFileName restorePointFile = Checker.FindRestorePoint(new RestoreOptions { Target = originalEnvironment.Target }).LastChangeFile;
        if (restorePointFile != point.LastChangeFile)
        {
            throw new SimulationException(
                $"Restore: backup file {restorePointFile} was chosen, although its backup history is incomplete. "
                    + $"The correct file is {point.LastChangeFile}.");
        }
    }

    // The target refuses to delete one file. All older files must still be deleted, and only the deletion may be reported as failing.
    private void MakeOneFileUndeletable()
    {
        BackupFileName newestFileName = Checker.FindRestorePoint(Checker.RestoreOptionsForThisCluster!).LastChangeFile;
        SimulatedBackupFile undeletableFile = originalEnvironment.Target.Files[newestFileName];
        SimulatedBackupFile[] otherFiles =
            [.. originalEnvironment.Target.Files.Values.Where(file => file != undeletableFile && file.Name?.HistoryId == newestFileName.HistoryId)];
        undeletableFile.IsUndeletable = true;
        for (int backupCount = 0; CurrentCluster.Store.BackupStatus!.PruningFailure is null
            || otherFiles.Any(originalEnvironment.Target.Files.ContainsValue); backupCount++)
        {
            if (backupCount == BackupsUntilPruningMax)
            {
                throw new SimulationException(CurrentCluster.Store.BackupStatus!.PruningFailure is null
                    ? $"Restore: pruning did not report its failure to delete {newestFileName}."
                    : $"Restore: pruning left other outdated files behind after it failed to delete {newestFileName}.");
            }
            PutRandomValue();
            CurrentCluster.WaitForBackup();
        }
    }

    private void RunStep(int stepKind)
    {
        RunRandomWrites();
        switch (stepKind)
        {
            case 0:
                RollBackDirectoryToOlderCopy();
                break;
            case 1:
                CurrentCluster.Environment.WallClockOffsets[CurrentCluster.Node.Id] =
                    TimeSpan.FromHours(random.Chance(0.5) ? 2 : 60 * 24) * (random.Chance(0.7) ? 1 : -1);
                CurrentCluster.WaitForBackup();
                CurrentCluster.Environment.WallClockOffsets.Clear();
                RunRandomWrites();
                break;
            case 2:
                CurrentCluster.RunUntilComplete(CurrentCluster.Store.CompactAsync(PutRandomValue()).AsTask());
                break;
            case 3:
                CurrentCluster.WaitForBackup();
                RunRestoreDrill(CurrentCluster.Environment, random);
                _hasOtherBackupHistory = true;
                break;
            case 4:
                DamageNewestFile();
                break;
            case 5:
                CheckFinalBackupAndRestart();
                break;
            default:
                CurrentCluster.CutPowerAndRestart();
                break;
        }
    }

    private long PutRandomValue()
    {
        Task<PutResult> putTask = CurrentCluster.Store.PutAsync($"k{random.Next(3)}", $"{random.NextUInt64():x}").AsTask();
        CurrentCluster.RunUntilComplete(putTask);
        return putTask.Result.Revision;
    }

    private void RunRandomWrites()
    {
        for (int writesLeft = 1 + random.Next(4); writesLeft > 0; writesLeft--)
        {
            string action = BackupWorkloadActions.PickRandomAction(random);
            if (areObjectsIntact || action is not ("command" or "snapshot"))
                CurrentCluster.RunUntilComplete(
                    BackupWorkloadActions.RunAsync(action, CurrentCluster.Store, () => CurrentCluster.ReplicatedCounter, random));
            if (random.Chance(0.7))
                PutRandomValue();
        }
    }

    private void RollBackDirectoryToOlderCopy()
    {
        (IReadOnlyDictionary<string, byte[]> files, ExpectedStateLedger ledger) = CurrentCluster.CopyDirectory();
        for (int backupsLeft = 1 + random.Next(2); backupsLeft > 0; backupsLeft--)
        {
            RunRandomWrites();
            PutRandomValue();
            CurrentCluster.WaitForBackup();
        }
        CurrentCluster.Dispose();
        RequireOlderCopyStopped(files, ledger.Copy());

        // The copy continues if the newer files appear only after its first listing.
        _currentCluster = new RestoredCluster(ClusterId, files, ledger, CurrentCluster.Environment, random)
        {
            HasGeneratedId = CurrentCluster.HasGeneratedId,
        };
        originalEnvironment.Target.HidesNextListing = true;
        if (!CurrentCluster.CheckTargetAtStart())
            throw new SimulationException("Restore: a member with an empty target was refused.");
        for (int writesLeft = random.Next(3); writesLeft > 0; writesLeft--)
            RunRandomWrites();
    }

    // If the target fails during the start, the copy serves until its first listing. Its writes then must not hide that it is older.
    private void RequireOlderCopyStopped(IReadOnlyDictionary<string, byte[]> files, ExpectedStateLedger ledger)
    {
        SimulatedBackupTarget target = originalEnvironment.Target;
        using RestoredCluster copy = new(ClusterId, files, ledger, CurrentCluster.Environment, random);
        (int fileCount, bool isTargetDown) = (target.AllWrittenFiles.Count, random.Chance(0.5));
        target.ActiveFaultName = isTargetDown ? "refuses" : null;
        if (copy.CheckTargetAtStart() != isTargetDown)
            throw new SimulationException(isTargetDown ? "Restore: a failing target prevents a start." : "Restore: an older copy is opened.");
        for (int writesLeft = isTargetDown ? random.Next(20) : 0; writesLeft > 0; writesLeft--)
            copy.RunUntilComplete(copy.Store.PutAsync("meanwhile", "").AsTask());
        target.ActiveFaultName = null;
        copy.Environment.Cluster.RunUntil(() => !copy.Node.IsWorking || target.AllWrittenFiles.Count > fileCount);
        if (target.AllWrittenFiles.Count > fileCount)
            throw new SimulationException("Restore: an older copy of a single member saves beside newer backups.");
    }

    private void CheckFinalBackupAndRestart()
    {
        long revision = PutRandomValue();
        CurrentCluster.RunUntilComplete(CurrentCluster.Store.Backups!.SaveFinalBackupAsync(TimeSpan.FromSeconds(5)));
        if (Checker.FindRestorePoint(Checker.RestoreOptionsForThisCluster!).Revision < revision)
            throw new SimulationException($"Restore: a graceful shutdown did not back up the last revision, {revision}.");
        CurrentCluster.CutPowerAndRestart();
    }

    // Removes, archives or truncates a file that the newest state needs. The leader must notice that, and take a full backup.
    private void DamageNewestFile()
    {
        CurrentCluster.WaitForBackup();
        SimulatedBackupTarget target = originalEnvironment.Target;
        string name = Checker.FindRestorePoint(Checker.RestoreOptionsForThisCluster!).LastChangeFile;
        target.WasAnyFileDamaged = true;
        if (random.Chance(0.3))
            target.Archive(target.Files[name]);
        else if (random.Chance(0.5))
            target.Files.Remove(name);
        else
            target.Files[name].Bytes = target.Files[name].Bytes[..^9];
        int fileCountBefore = target.AllWrittenFiles.Count;
        for (int round = 0; !target.AllWrittenFiles.Skip(fileCountBefore).Any(
            static file => file.Name is { ParentId: 0, IsFullBackup: false }); round++)
        {
            // A scheduled full backup may come first, which also repairs the damage.
            if (target.AllWrittenFiles.Skip(fileCountBefore).Any(static file => file.Name is { IsFullBackup: true }))
                return;
            if (round == BackupsUntilRepairMax)
                throw new SimulationException($"Restore: the damage injected into backup file {name} was not detected.");
            PutRandomValue();
            CurrentCluster.WaitForBackup();
        }
    }
}
