using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// Simulates the recovery after a cluster has lost all its disks. The restored cluster must work. It is then subjected to faults that the main run
/// cannot include, such as a rollback of its only directory to an older copy. Restore drills, wrong clocks, compactions and damage to the target are
/// mixed in.
/// </summary>
internal sealed class DisasterRecoveryScenario(BackupEnvironment original, SplittableRandom random, bool areObjectsIntact) : IDisposable
{
    private const int StepCount = 5;
    private const int BackupsUntilRepairMax = 4;
    private const int BackupsUntilPruningMax = 60;

    private static readonly string ClusterId = new KeyValueStoreOptions().ClusterId;

    private RestoredCluster? _restored;
    private bool _hasOtherHistory = original.Target.AllWrittenFiles.Exists(file => file.Ledger != original.Ledger || file.Name is null);

    private RestoredCluster Restored => _restored!;

    private RestoreChecker Checker => new(_restored?.Environment ?? original, random);

    /// <summary>Restores a cluster's backups under another name, and lets the copy write and save to the same target.</summary>
    public static void RunRestoreDrill(BackupEnvironment production, SplittableRandom random)
    {
        RestoreChecker checker = new(production, random);
        if (production.Target is not { HasCorruptState: false, IsDamaged: false, Fault: null } || checker.OwnHistoryOptions is not { } ownOptions)
            return;
        if (checker.BuildReport().Ranges.LastOrDefault(range => range.History == ownOptions.History) is not { } range)
            return;
        RestorePoint point = checker.FindRestorePoint(ownOptions with { Revision = range.LastRevision });
        using (RestoredCluster drill = RestoredCluster.FromRestorePoint("drill", point, production, random))
        {
            drill.RunUntilComplete(drill.Store.PutAsync("drill", "").AsTask());
            drill.WaitForBackup();
        }
        checker.CheckNewest(mayBeAmbiguous: true);
    }

    public void Run()
    {
        if (original.Target.HasCorruptState || Checker.OwnHistoryOptions is not { } ownOptions)
            return;
        Restore(ownOptions);
        for (int step = 0; step < StepCount; step++)
        {
            RunStep(random.Next(7));
            Restored.WaitForBackup();
            Checker.CheckNewest(_hasOtherHistory);
        }
        if (random.Chance(0.1))
            LockOneFile();
        Checker.CheckAll(samples: 2);
        Checker.CheckRetentionWindow(fraction: 0.5);
        if (!Restored.HasGeneratedId && Restored.Store.HistoryMonitor.Policy.ReadLimit() == 0)
        {
            throw new SimulationException(
                "Restore: the restored cluster has no history size limit, although a cluster that uses Peers must have one.");
        }
    }

    public void Dispose() => _restored?.Dispose();

    private void Restore(RestoreOptions options)
    {
        RestoreChecker checker = Checker;
        RestorePoint point = checker.FindRestorePoint(options);
        if (!_hasOtherHistory && random.Chance(0.3))
            LoseClusterBeforeFirstFullBackup(point);
        if (random.Chance(0.7) || point.Revision == 1)
        {
            _restored = RestoredCluster.FromRestorePoint(ClusterId, point, original, random);
        }
        else
        {
            _restored = new RestoredCluster(ClusterId, new Dictionary<string, byte[]>(), new ExpectedStateLedger(null), original, random)
            {
                HasGeneratedId = true,
            };
            Restored.RestoreAtBootstrap(options, random);
        }
        checker.Compare(point, Restored.Machine.Store);
        if (areObjectsIntact)
            Restored.RunUntilComplete(Restored.CommandCounter.ExecuteAsync(CommandCounter.Increment).AsTask());
        Restored.WaitForBackup();
    }

    // Loses a restored cluster after it has saved changes, but before its first full backup. A restore must then still choose the original history.
    private void LoseClusterBeforeFirstFullBackup(RestorePoint point)
    {
        original.Target.Fault = "interrupts";
        using (RestoredCluster shortLived = RestoredCluster.FromRestorePoint(ClusterId, point, original, random))
        {
            KeyValueStore store = shortLived.Store;
            shortLived.Environment.Cluster.RunUntil(() => store.BackupStatus!.Failure is not null);
        }
        original.Target.Fault = null;
        BackupFileName found = Checker.FindRestorePoint(new RestoreOptions { Target = original.Target }).File;
        if (found != point.File)
        {
            throw new SimulationException(
                $"Restore: backup file {found} was chosen, although its backup history is incomplete. The correct file is {point.File}.");
        }
    }

    // The target refuses to delete one file. All older files must still be deleted, and only the deletion may be reported as failing.
    private void LockOneFile()
    {
        BackupFileName newest = Checker.FindRestorePoint(Checker.OwnHistoryOptions!).File;
        SimulatedBackupFile locked = original.Target.Files[newest];
        SimulatedBackupFile[] others = [.. original.Target.Files.Values.Where(file => file != locked && file.Name?.History == newest.History)];
        locked.IsLocked = true;
        for (int saves = 0; Restored.Store.BackupStatus!.PruningFailure is null || others.Any(original.Target.Files.ContainsValue); saves++)
        {
            if (saves == BackupsUntilPruningMax)
            {
                throw new SimulationException($"Restore: backup file {newest} cannot be deleted, and pruning either did not report that failure or "
                    + "did not delete the other outdated files.");
            }
            Put();
            Restored.WaitForBackup();
        }
    }

    private void RunStep(int step)
    {
        Write();
        switch (step)
        {
            case 0:
                RollBackDirectory();
                break;
            case 1:
                Restored.Environment.ClockOffsets[Restored.Node.Id] =
                    TimeSpan.FromHours(random.Chance(0.5) ? 2 : 60 * 24) * (random.Chance(0.7) ? 1 : -1);
                Restored.WaitForBackup();
                Restored.Environment.ClockOffsets.Clear();
                Write();
                break;
            case 2:
                Restored.RunUntilComplete(Restored.Store.CompactAsync(Put()).AsTask());
                break;
            case 3:
                Restored.WaitForBackup();
                RunRestoreDrill(Restored.Environment, random);
                _hasOtherHistory = true;
                break;
            case 4:
                DamageNewestFile();
                break;
            case 5:
                StopCleanly();
                break;
            default:
                Restored.Restart();
                break;
        }
    }

    private long Put()
    {
        Task<PutResult> put = Restored.Store.PutAsync($"k{random.Next(3)}", $"{random.NextUInt64():x}").AsTask();
        Restored.RunUntilComplete(put);
        return put.Result.Revision;
    }

    private void Write()
    {
        for (int writes = 1 + random.Next(4); writes > 0; writes--)
        {
            string action = BackupWorkloadActions.PickRandom(random);
            if (areObjectsIntact || action is not ("command" or "snapshot"))
                Restored.RunUntilComplete(BackupWorkloadActions.RunAsync(action, Restored.Store, () => Restored.CommandCounter, random));
            if (random.Chance(0.7))
                Put();
        }
    }

    private void RollBackDirectory()
    {
        (IReadOnlyDictionary<string, byte[]> files, ExpectedStateLedger ledger) = Restored.CopyDirectory();
        for (int saves = 1 + random.Next(2); saves > 0; saves--)
        {
            Write();
            Restored.WaitForBackup();
        }
        Restored.Dispose();
        _restored = new RestoredCluster(ClusterId, files, ledger, Restored.Environment, random) { HasGeneratedId = Restored.HasGeneratedId };
        for (int writes = random.Next(3); writes > 0; writes--)
            Write();
    }

    private void StopCleanly()
    {
        long revision = Put();
        Restored.RunUntilComplete(Restored.Store.Backups!.SaveFinalBackupAsync(TimeSpan.FromSeconds(5)));
        if (Checker.FindRestorePoint(Checker.OwnHistoryOptions!).Revision < revision)
            throw new SimulationException($"Restore: a graceful shutdown did not back up the last revision, {revision}.");
        Restored.Restart();
    }

    // Removes, archives or truncates a file that the newest state needs. The leader must notice that, and take a full backup.
    private void DamageNewestFile()
    {
        Restored.WaitForBackup();
        SimulatedBackupTarget target = original.Target;
        string name = Checker.FindRestorePoint(Checker.OwnHistoryOptions!).File;
        target.IsDamaged = true;
        if (random.Chance(0.3))
            target.Archive(target.Files[name]);
        else if (random.Chance(0.5))
            target.Files.Remove(name);
        else
            target.Files[name].Bytes = target.Files[name].Bytes[..^9];
        int written = target.AllWrittenFiles.Count;
        for (int round = 0; !target.AllWrittenFiles.Skip(written).Any(static file => file.Name is { ParentId: 0, IsFull: false }); round++)
        {
            // A scheduled full backup may come first, which also repairs the damage.
            if (target.AllWrittenFiles.Skip(written).Any(static file => file.Name is { IsFull: true }))
                return;
            if (round == BackupsUntilRepairMax)
                throw new SimulationException($"Restore: the damage injected into backup file {name} was not detected.");
            Put();
            Restored.WaitForBackup();
        }
    }
}
