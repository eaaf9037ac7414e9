using System.Diagnostics;
using RaftKv.Samples.SqliteLog;
using RaftKv.SqliteLog.Tests.Support;
using RaftKv.Storage.Mvcc;

namespace RaftKv.SqliteLog.Tests;

/// <summary>Three members whose logs are in SQLite.</summary>
[Long]
public sealed class ClusterTests
{
    [Fact]
    public async Task A_member_joins_by_state_transfer_and_all_members_agree_after_a_restart()
    {
        await using SqliteCluster cluster = await SqliteCluster.GrowAsync();
        long revision = (await cluster[3].PutAsync("k", "v")).Revision;

        for (int member = 1; member <= 3; member++)
            await cluster.StopAsync(member);
        for (int member = 1; member <= 3; member++)
            await cluster.OpenAsync(member);

        await AgreeAsync(cluster, revision);
    }

    [Theory, Slow]
    [InlineData("UPDATE entries SET entry = zeroblob(length(entry)) WHERE idx = (SELECT max(idx) - 1 FROM entries)")]
    [InlineData("DELETE FROM entries WHERE idx >= (SELECT max(idx) - 1 FROM entries)")]
    [InlineData("UPDATE hard_states SET state = x'00' WHERE grp = 0")]
    [InlineData("DELETE FROM hard_states WHERE grp = 9223372036854775805")]
    public async Task A_member_with_a_damaged_log_is_rebuilt_and_rejoins_the_quorum(string damage)
    {
        await using SqliteCluster cluster = await SqliteCluster.StartAsync(initialMembers: 3);
        await cluster.UntilAllVoteAsync();
        await cluster.StopAsync(3);
        string store = Path.Combine(cluster.DirectoryOf(3), "store", MvccStore.FileName);
        byte[] checkpoint = await File.ReadAllBytesAsync(store);
        await cluster.OpenAsync(3);
        for (int i = 0; i < 5; i++)
            await cluster[3].PutAsync("k", "v");
        await cluster.StopAsync(3);
        // As after a crash, no checkpoint includes the last entries.
        await File.WriteAllBytesAsync(store, checkpoint);
        Database.Change(cluster.DirectoryOf(3), damage);
        await cluster.WriteUntilReleasedAsync();

        await cluster.OpenAsync(3);

        await Until.True(() => cluster.Reported("Node 3, group 0 discarded its damaged log"), "it begins a new log");
        await Until.True(
            () => cluster.Reported("Node 3, group 0 installed a snapshot") || cluster.Reported("Node 3, group 0 was rebuilt"), "it has the state");
        await cluster.UntilAllVoteAsync();
        await AgreeAsync(cluster, (await cluster[1].PutAsync("k", "v")).Revision);
        await cluster.StopAsync(1);
        await cluster[3].PutAsync("by", "two of three");
    }

    [Fact]
    public async Task A_leader_whose_flush_fails_stops_and_the_others_keep_what_was_acknowledged()
    {
        await using SqliteCluster cluster = await SqliteCluster.StartAsync(initialMembers: 3);
        long revision = (await cluster[1].PutAsync("k", "v")).Revision;
        int leader = (int)(await cluster[1].WaitForLeaderAsync()).Value;
        WatchedStore store = cluster.StoreOf(leader).Fail("Flush");

        await cluster[(leader % 3) + 1].PutAsync("meanwhile", "v");

        await Assert.ThrowsAsync<RaftKvException>(() => cluster[leader].Completion.WaitAsync(Until.WaitLimit));
        await cluster.StopAsync(leader);
        Assert.Equal(["Dispose"], store.CallsAfterFailure);
        await cluster.OpenAsync(leader);
        await AgreeAsync(cluster, revision + 1);
    }

    [Fact]
    public async Task The_sample_program_counts_its_starts()
    {
        // Beside the tests, what the sample needs is found as they find it.
        string tests = Path.ChangeExtension(typeof(ClusterTests).Assembly.Location, null);
        string[] host = ["exec", "--runtimeconfig", $"{tests}.runtimeconfig.json", "--depsfile", $"{tests}.deps.json"];
        ProcessStartInfo start = new("dotnet", [.. host, typeof(SqliteLogStore).Assembly.Location]) { RedirectStandardOutput = true };
        using Process program = Process.Start(start)!;
        try
        {
            Assert.Contains("this is start 2.", await program.StandardOutput.ReadToEndAsync().WaitAsync(Until.WaitLimit), StringComparison.Ordinal);
        }
        finally
        {
            program.Kill();
        }
    }

    private static async Task AgreeAsync(SqliteCluster cluster, long revision)
    {
        await Until.True(() => Enumerable.Range(1, 3).All(member => cluster[member].Status.Revision >= revision), "all have applied it");
        for (int member = 1; member <= 3; member++)
        {
            Assert.Equal("v", (await cluster[member].GetAsync("k"))?.ValueText);
            Assert.Equal(cluster[1].Hash(revision), cluster[member].Hash(revision));
        }
    }
}
