using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Tests.Peers;

/// <summary>Replicas that come with a directory that was used before.</summary>
[Long]
public sealed class ReturningTests
{
    [Theory]
    [InlineData(4, 5, 6)]
    [InlineData(2, 3, 1)]
    public async Task A_fully_stopped_cluster_restarts_at_new_or_swapped_addresses(int a, int b, int c)
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        NodeId number = replicas["a"].Status.NodeId;
        await replicas.StopAsync(replicas.Names);

        await Task.WhenAll(replicas.StartAsync("a", a), replicas.StartAsync("b", b), replicas.StartAsync("c", c));

        Assert.Equal("value", await replicas.GetAsync("c", "key"));
        await replicas.UntilOneClusterAsync();
        Assert.Equal(number, replicas["a"].Status.NodeId);
    }

    [Fact]
    public async Task A_member_can_return_elsewhere_after_an_empty_replica_takes_its_address()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        await replicas.StopAsync("c");

        await replicas.StartAsync("d", 3);
        Assert.Equal("value", await replicas.GetAsync("d", "key"));
        await replicas.StartAsync("c", 4);

        await replicas.UntilOneClusterAsync();
        Assert.Equal("value", await replicas.GetAsync("c", "key"));
    }

    [Fact]
    public async Task A_store_that_ran_alone_grows_to_three_with_its_data()
    {
        await using Replicas replicas = new();
        await using (KeyValueStore alone = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = replicas.DirectoryOf("a"), ClusterId = replicas.ClusterId }))
        {
            await alone.PutAsync("key", "value");
        }

        await replicas.StartAsync("a", 1);
        await Task.WhenAll(replicas.StartAsync("b", 2), replicas.StartAsync("c", 3));

        await replicas.UntilOneClusterAsync();
        Assert.Equal(("value", "value"), (await replicas.GetAsync("b", "key"), await replicas.GetAsync("c", "key")));
    }

    [Fact]
    public async Task A_cluster_bootstrapped_with_Members_can_switch_to_Peers()
    {
        await using Replicas replicas = new();
        string members = string.Join(',', Enumerable.Range(1, 3).Select(number => $"{number}={replicas.AddressOf(number)}"));
        KeyValueStore[] listed = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = replicas.DirectoryOf($"r{number}"),
            ClusterId = replicas.ClusterId,
            NodeId = new NodeId(number),
            Members = MemberEndPoint.ParseMembers(members),
            Listen = replicas.AddressOf(number),
            LogSegmentBytes = 64 * 1024,
        })));
        await Patient.QueryAsync(() => listed[0].PutAsync("key", "value"));
        await Task.WhenAll(listed.Select(static store => store.DisposeAsync().AsTask()));

        await Task.WhenAll(Enumerable.Range(1, 4).Select(number => replicas.StartAsync($"r{number}", number + 1)));

        Assert.Equal("value", await replicas.GetAsync("r4", "key"));
        await replicas.UntilOneClusterAsync();
    }

    [Fact]
    public async Task A_replica_that_is_removed_while_it_runs_joins_again()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        KeyValueStore learner = await replicas.StartAsync("d", 4);
        await replicas.UntilOneClusterAsync();

        await Patient.QueryAsync(async () =>
        {
            await replicas["a"].Members.RemoveAsync(learner.Status.NodeId);
            return true;
        });
        await replicas.PutAsync("a", "key", "later");

        Assert.Equal("later", await replicas.GetAsync("d", "key"));
        await replicas.UntilOneClusterAsync();
        Assert.False(learner.Completion.IsCompleted);
    }

    [Fact]
    public async Task A_removed_leader_rejoins_and_loses_only_its_uncommitted_entries()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        string leader = await replicas.LeaderAsync();
        NodeId number = replicas[leader].Status.NodeId;
        string[] others = [.. replicas.Names.Where(name => name != leader)];
        await replicas.StopAsync(others);
        await Assert.ThrowsAsync<RaftKvException>(async () => await replicas[leader].PutAsync("tail", "never committed"));
        await replicas.StopAsync(leader);
        await Task.WhenAll(replicas.StartAsync(others[0], 4), replicas.StartAsync(others[1], 5));
        await replicas.PutAsync(others[0], "key", "later");
        await Patient.QueryAsync(async () =>
        {
            await replicas[others[0]].Members.RemoveAsync(number);
            return true;
        });

        await replicas.StartAsync(leader, 6);

        Assert.Equal("later", await replicas.GetAsync(leader, "key"));
        Assert.Null(await replicas.GetAsync(leader, "tail"));
        await replicas.UntilOneClusterAsync();
    }

    [Fact]
    public async Task A_member_from_before_a_restore_is_not_added_to_the_restored_cluster()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        using MemoryStream backup = new();
        await Patient.QueryAsync(async () =>
        {
            backup.SetLength(0);
            return await replicas["a"].BackupAsync(backup);
        });
        await replicas.PutAsync("a", "key", "after the backup");
        await replicas.StopAsync(replicas.Names);
        backup.Position = 0;
        KeyValueStoreOptions restored = new()
        {
            DataDirectory = replicas.DirectoryOf("restored"),
            ClusterId = replicas.ClusterId,
            Peers = $"{replicas.AddressOf(4)}",
        };
        StoreRecovery.Restore(restored, backup);

        await Task.WhenAll(replicas.StartAsync("restored", 4), replicas.StartAsync("a", 1));

        await replicas.ReportsAsync("a", "two different clusters");
        await replicas.ReportsAsync("restored", "two different clusters");
        Assert.Equal("value", await replicas.GetAsync("restored", "key"));
        Assert.Single(replicas["restored"].Members.List());
        Assert.Null(replicas["a"].Leader);
    }

    [Fact]
    public async Task A_copied_data_directory_does_not_replace_the_original_member_and_logs_why()
    {
        await using Replicas replicas = new();
        await replicas.FoundAsync();
        await replicas.StopAsync("c");
        foreach (string file in Directory.GetFiles(replicas.DirectoryOf("c"), "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(replicas.DirectoryOf("copy"), Path.GetRelativePath(replicas.DirectoryOf("c"), file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        KeyValueStore original = await replicas.StartAsync("c", 3);
        await replicas.GetAsync("c", "key");

        await replicas.StartAsync("copy", 4);

        await replicas.ReportsAsync("copy", "a data directory were copied", $"{replicas.AddressOf(3)}");
        await replicas.PutAsync("c", "key", "later");
        await Until.True(
            () => replicas["a"].Members.List().Any(member => member.NodeId == original.Status.NodeId && replicas.AddressOf(3).Equals(member.Address)),
            "the original is on record");
    }
}
