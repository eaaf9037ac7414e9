using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// Simulates the recovery after a cluster has lost all its disks. The restored cluster must work. It is then subjected to faults that the main run
/// cannot include, such as a rollback of its only directory to an older copy. Restore drills, wrong clocks, compactions and damage to the target are
/// mixed in.
/// </summary>
internal sealed class DisasterRecoveryScenario(BackupSite lostSite, SplittableRandom random, bool areObjectsIntact) : IDisposable
{
    private const int Steps = 5;
    private const int RepairSavesMax = 4;
    private const int PruningSavesMax = 60;

    private static readonly string Name = new KeyValueStoreOptions().ClusterId;

    private RestoredCluster? _live;
    private bool _hasOtherHistory = lostSite.Target.Written.Exists(file => file.Ledger != lostSite.Ledger || file.Name is null);

    private RestoredCluster Live => _live!;

    private RestoreCheck Check => new(_live?.Site ?? lostSite, random);

    /// <summary>Restores a cluster's backups under another name, and lets the copy write and save to the same target.</summary>
    public static void Drill(BackupSite production, SplittableRandom random)
    {
        RestoreCheck check = new(production, random);
        if (production.Target is not { HasCorruptState: false, IsDamaged: false, Fault: null } || check.OwnHistoryOptions is not { } ownOptions)
            return;
        if (check.Examine().Ranges.LastOrDefault(range => range.History == ownOptions.History) is not { } range)
            return;
        RestorePoint point = check.Find(ownOptions with { Revision = range.LastRevision });
        using (RestoredCluster drill = RestoredCluster.FromPoint("drill", point, production, random))
        {
            drill.Await(drill.Store.PutAsync("drill", "").AsTask());
            drill.WaitForBackup();
        }
        check.CheckNewest(mayBeAmbiguous: true);
    }

    public void Run()
    {
        if (lostSite.Target.HasCorruptState || Check.OwnHistoryOptions is not { } ownOptions)
            return;
        Restore(ownOptions);
        for (int step = 0; step < Steps; step++)
        {
            RunStep(random.Next(7));
            Live.WaitForBackup();
            Check.CheckNewest(_hasOtherHistory);
        }
        if (random.Chance(0.1))
            LockOneFile();
        Check.CheckAll(samples: 2);
        Check.CheckWindow(fraction: 0.5);
        if (!Live.HasGeneratedId && Live.Store.History.Policy.ReadLimit() == 0)
        {
            throw new SimulationException(
                "Restore: the restored cluster has no history size limit, although a cluster that uses Peers must have one.");
        }
    }

    public void Dispose() => _live?.Dispose();

    private void Restore(RestoreOptions options)
    {
        RestoreCheck check = Check;
        RestorePoint point = check.Find(options);
        if (!_hasOtherHistory && random.Chance(0.3))
            LoseBeforeFirstFullBackup(point);
        if (random.Chance(0.7) || point.Revision == 1)
        {
            _live = RestoredCluster.FromPoint(Name, point, lostSite, random);
        }
        else
        {
            _live = new RestoredCluster(Name, new Dictionary<string, byte[]>(), new StateLedger(null), lostSite, random) { HasGeneratedId = true };
            Live.RestoreBySetting(options, random);
        }
        check.Compare(point, Live.Machine.Store);
        if (areObjectsIntact)
            Live.Await(Live.CommandCounter.ExecuteAsync(CommandCounter.Increment).AsTask());
        Live.WaitForBackup();
    }

    // Loses a restored cluster after it has saved changes, but before its first full backup. A restore must then still choose the original history.
    private void LoseBeforeFirstFullBackup(RestorePoint point)
    {
        lostSite.Target.Fault = "interrupts";
        using (RestoredCluster shortLived = RestoredCluster.FromPoint(Name, point, lostSite, random))
        {
            KeyValueStore store = shortLived.Store;
            shortLived.Site.Cluster.RunUntil(() => store.BackupStatus!.Failure is not null);
        }
        lostSite.Target.Fault = null;
        BackupName found = Check.Find(new RestoreOptions { Target = lostSite.Target }).File;
        if (found != point.File)
        {
            throw new SimulationException(
                $"Restore: backup file {found} was chosen, although its backup history is incomplete. The correct file is {point.File}.");
        }
    }

    // The target refuses to delete one file. All older files must still be deleted, and only the deletion may be reported as failing.
    private void LockOneFile()
    {
        BackupName newest = Check.Find(Check.OwnHistoryOptions!).File;
        SimulatedBackupFile locked = lostSite.Target.Files[newest];
        SimulatedBackupFile[] others = [.. lostSite.Target.Files.Values.Where(file => file != locked && file.Name?.History == newest.History)];
        locked.IsLocked = true;
        for (int saves = 0; Live.Store.BackupStatus!.PruningFailure is null || others.Any(lostSite.Target.Files.ContainsValue); saves++)
        {
            if (saves == PruningSavesMax)
            {
                throw new SimulationException($"Restore: backup file {newest} cannot be deleted, and pruning either did not report that failure or "
                    + "did not delete the other outdated files.");
            }
            Put();
            Live.WaitForBackup();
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
                Live.Site.ClockErrors[Live.Node.Id] = TimeSpan.FromHours(random.Chance(0.5) ? 2 : 60 * 24) * (random.Chance(0.7) ? 1 : -1);
                Live.WaitForBackup();
                Live.Site.ClockErrors.Clear();
                Write();
                break;
            case 2:
                Live.Await(Live.Store.CompactAsync(Put()).AsTask());
                break;
            case 3:
                Live.WaitForBackup();
                Drill(Live.Site, random);
                _hasOtherHistory = true;
                break;
            case 4:
                DamageNewestFile();
                break;
            case 5:
                StopCleanly();
                break;
            default:
                Live.Restart();
                break;
        }
    }

    private long Put()
    {
        Task<PutResult> put = Live.Store.PutAsync($"k{random.Next(3)}", $"{random.NextUInt64():x}").AsTask();
        Live.Await(put);
        return put.Result.Revision;
    }

    private void Write()
    {
        for (int writes = 1 + random.Next(4); writes > 0; writes--)
        {
            string action = BackupActions.PickRandom(random);
            if (areObjectsIntact || action is not ("command" or "snapshot"))
                Live.Await(BackupActions.RunAsync(action, Live.Store, () => Live.CommandCounter, random));
            if (random.Chance(0.7))
                Put();
        }
    }

    private void RollBackDirectory()
    {
        (IReadOnlyDictionary<string, byte[]> files, StateLedger ledger) = Live.Copy();
        for (int saves = 1 + random.Next(2); saves > 0; saves--)
        {
            Write();
            Live.WaitForBackup();
        }
        Live.Dispose();
        _live = new RestoredCluster(Name, files, ledger, Live.Site, random) { HasGeneratedId = Live.HasGeneratedId };
        for (int writes = random.Next(3); writes > 0; writes--)
            Write();
    }

    private void StopCleanly()
    {
        long revision = Put();
        Live.Await(Live.Store.Backups!.SaveLastAsync(TimeSpan.FromSeconds(5)));
        if (Check.Find(Check.OwnHistoryOptions!).Revision < revision)
            throw new SimulationException($"Restore: a graceful shutdown did not back up the last revision, {revision}.");
        Live.Restart();
    }

    // Removes, archives or truncates a file that the newest state needs. The leader must notice that, and take a full backup.
    private void DamageNewestFile()
    {
        Live.WaitForBackup();
        SimulatedBackupTarget target = lostSite.Target;
        string name = Check.Find(Check.OwnHistoryOptions!).File;
        target.IsDamaged = true;
        if (random.Chance(0.3))
            target.Archive(target.Files[name]);
        else if (random.Chance(0.5))
            target.Files.Remove(name);
        else
            target.Files[name].Bytes = target.Files[name].Bytes[..^9];
        int written = target.Written.Count;
        for (int round = 0; !target.Written.Skip(written).Any(static file => file.Name is { Parent: 0, IsFull: false }); round++)
        {
            // A scheduled full backup may come first, which also repairs the damage.
            if (target.Written.Skip(written).Any(static file => file.Name is { IsFull: true }))
                return;
            if (round == RepairSavesMax)
                throw new SimulationException($"Restore: the damage injected into backup file {name} was not detected.");
            Put();
            Live.WaitForBackup();
        }
    }
}
