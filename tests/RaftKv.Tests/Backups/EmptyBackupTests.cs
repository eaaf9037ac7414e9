using System.Net;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Backups;

/// <summary>A backup from before the first command has no log position, but its restored store differs from an empty one.</summary>
public sealed class EmptyBackupTests
{
    [Fact]
    public async Task A_member_that_joins_the_restored_cluster_has_the_bumped_revision()
    {
        using TemporaryFolder folder = new();
        using MemoryStream backup = new();
        await using (KeyValueStore empty = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = Path.Combine(folder.Path, "0") }))
            await empty.BackupAsync(backup);
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(2);
        KeyValueStoreOptions Options(int member) => new()
        {
            DataDirectory = Path.Combine(folder.Path, $"{member}"),
            NodeId = new NodeId(member),
            Listen = addresses[member - 1],
            Members = member == 1 ? new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = addresses[0] } : [],
            JoinThrough = member == 1 ? null : addresses[0],
            RequestTimeout = Until.WaitLimit,
        };
        backup.Position = 0;
        long revision = StoreRecovery.Restore(Options(1), backup);

        await using KeyValueStore restored = await KeyValueStore.OpenAsync(Options(1));
        await using KeyValueStore joiner = await KeyValueStore.OpenAsync(Options(2));
        await Until.True(() => joiner.Status.IsReady, "the joiner serves");

        Assert.Equal(revision, joiner.Status.Revision);
    }
}
