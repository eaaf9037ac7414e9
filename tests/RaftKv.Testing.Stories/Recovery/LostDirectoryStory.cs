using RaftKv.Backups;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// Three members with a backup target lose one disk, and then all. The one must rejoin, and must not count as the cluster's first leader. The three
/// must not bootstrap a cluster, also while the target fails. A restore with a key must refuse the target's plain files.
/// </summary>
internal static class LostDirectoryStory
{
    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            SimulatedBackupTarget backups = PartialRestoreStory.SaveBackup(seed);
            SplittableRandom random = new SplittableRandom(seed).Fork("lost directories");
            LoseDisks(backups, random, usesPeers: seed % 2 == 0);
            RequirePlainFilesRefused(backups, random);
            return null;
        }
        catch (SimulationException failure)
        {
            return $"Lost directories, seed {seed}: {failure.Message}";
        }
    }

    private static void LoseDisks(SimulatedBackupTarget backups, SplittableRandom random, bool usesPeers)
    {
        SimulatedBackupTarget target = new(random.Fork("target"));
        KeyValueStoreOptions storeOptions = new() { Backup = new BackupOptions { Target = target } };
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Formats = ForcedSimulatedCluster.Formats,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }),
            Peers = usesPeers ? new PeersSettings(3) : null,
            Voters = usesPeers ? 3 : 0,
            NewStoreChecks = new NewStoreChecks
            {
                FindBootstrapObjection = EarlierBackupDetector.CreateCheck(storeOptions, timeoutClock: null, default),
                FirstLeader = new FirstLeaderMarker(),
            },
        });
        cluster.RunUntil(() => cluster.Nodes.All(static node => node.Requests!.Status.IsReady));
        Require(usesPeers || cluster.Nodes.Any(IsFirstLeader), "No member has recorded that it bootstrapped the cluster.");
        foreach ((string name, SimulatedBackupFile file) in backups.Files)
            target.Files[name] = file;
        cluster.Run(3_000_000);

        SimulatedNode replaced = cluster.Nodes[random.Next(3)];
        replaced.Wipe();
        replaced.Start();
        cluster.RunUntil(() => replaced.Requests!.Status.IsReady);
        cluster.Leader?.TransferLeadership(replaced.Id);
        cluster.Run(3_000_000);
        Require(!IsFirstLeader(replaced), "A member with a new disk takes the cluster for a new one.");

        foreach (SimulatedNode node in cluster.Nodes)
            node.Wipe();
        cluster.Heal();
        long deadline = cluster.NowMicros + 30_000_000;
        cluster.RunUntil(() => cluster.Leader is not null || cluster.NowMicros > deadline);
        Require(cluster.Leader is null, "Empty members have bootstrapped a cluster beside its backups.");
    }

    private static void RequirePlainFilesRefused(SimulatedBackupTarget backups, SplittableRandom random)
    {
        RestoreOptions options = new() { Target = backups, EncryptionKey = "0123456789abcdefghijklmnopqrstuvwxyzABCD" };
        RestorePoint point = RestorePoint.Find(options, new OfflineRestoreScheduler(DateTimeOffset.UnixEpoch, random), null, null, default);
        try
        {
            using MvccStore store = point.BuildStore(new SimulatedDisk(random.Fork("disk")).Root, new KeyValueStoreOptions(), revisionBump: 0, null);
        }
        catch (RaftKvException refusal) when (refusal.Message.Contains("not encrypted", StringComparison.Ordinal))
        {
            return;
        }
        throw new SimulationException("A restore with a key has trusted plain files.");
    }

    private static bool IsFirstLeader(SimulatedNode node) => node.Disk.Root.Exists(FirstLeaderMarker.FileName);

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException(violation);
    }
}
