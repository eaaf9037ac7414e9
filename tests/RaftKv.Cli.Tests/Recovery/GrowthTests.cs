using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Node;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Every procedure that makes a key-value cluster ends as <see cref="RecoveredCluster"/> describes.</summary>
/// <remarks>New members receive the log after the two procedures that keep it and the revision, and a snapshot after all others.</remarks>
public sealed class GrowthTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    [Theory, Long, Slow]
    [InlineData("serve --force-new-cluster")]
    [InlineData("force-new-cluster")]
    [InlineData("snapshot restore")]
    [InlineData("takeover")]
    public async Task A_recovered_server_grows_to_three_voters(string procedure)
    {
        await using RecoveredServers cluster = new(_folder.Path);
        (Seat first, string data) = (cluster.First, $"--data-dir={cluster.First.DataDirectory}");
        await cluster.StartAsync(1);
        await cluster.FillAsync();
        if (procedure == "snapshot restore")
            await Tool.SucceedAsync("snapshot", "save", PathOf("snapshot"), $"--endpoints={first.ClientUrl}");
        await cluster.StopAsync(1);
        switch (procedure)
        {
            case "force-new-cluster":
                await Tool.SucceedAsync("force-new-cluster", data, "--yes");
                break;
            case "snapshot restore":
                Directory.Delete(first.DataDirectory, recursive: true);
                await Tool.SucceedAsync("snapshot", "restore", PathOf("snapshot"), data, $"--initial-cluster={Seat.Cluster(first)}");
                break;
            case "takeover":
                Directory.Move(first.DataDirectory, PathOf("old"));
                await Tool.SucceedAsync("export", $"--data-dir={PathOf("old")}", $"--output={first.DataDirectory}");
                break;
            default:
                break;
        }
        await cluster.StartAsync(1, procedure == "serve --force-new-cluster" ? ["--force-new-cluster"] : []);

        await cluster.GrowAndLoseFirstMemberAsync();
    }

    [Fact, External, Slow]
    public async Task New_members_join_a_cluster_that_a_release_has_forced_and_still_leads()
    {
        string released = Requires.Release();
        await using RecoveredServers cluster = new(_folder.Path);
        await cluster.StartReleasedAsync(released);
        await cluster.FillAsync();
        await cluster.StopAsync(1);
        await cluster.StartReleasedAsync(released, "--force-new-cluster");

        await cluster.GrowAndLoseFirstMemberAsync();
    }

    [Theory, Long, Slow]
    [InlineData("ClusterRecovery.ForceNewCluster")]
    [InlineData("StoreRecovery.ForceNewCluster")]
    [InlineData("StoreRecovery.Restore")]
    [InlineData("RestorePoint.Restore")]
    [InlineData("EtcdTakeover.Restore")]
    [InlineData("the Restore setting")]
    [InlineData("salvage")]
    public async Task A_recovered_store_grows_to_three_voters(string procedure)
    {
        await using RecoveredStores cluster = new(_folder.Path);
        await FillAndBackUpAsync(cluster.Options(1, "old", new() { Folder = PathOf("backups"), Interval = TimeSpan.FromMilliseconds(100) }));
        KeyValueStoreOptions options = cluster.Options(1);
        RestoreOptions backups = new() { Folder = PathOf("backups") };
        if (!procedure.EndsWith("ForceNewCluster", StringComparison.Ordinal))
            Directory.Move(options.DataDirectory!, PathOf("old"));
        switch (procedure)
        {
            case "ClusterRecovery.ForceNewCluster":
                ClusterRecovery.ForceNewCluster(options.DataDirectory!, options.ClusterId);
                break;
            case "StoreRecovery.ForceNewCluster":
                StoreRecovery.ForceNewCluster(options.DataDirectory!, options.ClusterId);
                break;
            case "StoreRecovery.Restore":
                await using (FileStream backup = File.OpenRead(PathOf("backup")))
                    StoreRecovery.Restore(options, backup);
                break;
            case "RestorePoint.Restore":
                RestorePoint.Find(backups).Restore(options);
                break;
            case "EtcdTakeover.Restore":
                using (EtcdSnapshotFile snapshot = EtcdSnapshotFile.Open(PathOf("snapshot"), true, 0, null))
                    EtcdTakeover.Restore(snapshot, options);
                break;
            case "salvage":
                await Tool.SucceedAsync("salvage", $"--data-dir={PathOf("old")}", $"--output={PathOf("salvaged")}");
                await Tool.SucceedAsync(
                    "snapshot", "restore", PathOf("salvaged/store.db"), "--embedded", $"--data-dir={options.DataDirectory}", "--cluster-id=new",
                    $"--members=1={options.Listen}", "--node-id=1");
                break;
            default:
                break;
        }
        await cluster.StartAsync(1, procedure == "the Restore setting" ? backups : null);

        await cluster.GrowAndLoseFirstMemberAsync();
    }

    public void Dispose() => _folder.Dispose();

    private string PathOf(string name) => Path.Combine(_folder.Path, name);

    private async Task FillAndBackUpAsync(KeyValueStoreOptions options)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);
        foreach ((int index, byte[] value) in RecoveredCluster.Values.Index())
            await store.PutAsync(new[] { (byte)('A' + index) }, value);
        await using FileStream backup = File.Create(PathOf("backup")), snapshot = File.Create(PathOf("snapshot"));
        await store.BackupAsync(backup);
        await EtcdExport.WriteSnapshotAsync(store, snapshot, _folder.Path);
        await Until.True(() => store.BackupStatus!.Revision == store.Status.Revision, "the backup is saved");
    }
}
