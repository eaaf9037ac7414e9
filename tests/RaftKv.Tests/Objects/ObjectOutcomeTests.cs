using System.Text.Json;
using RaftKv.Objects;
using RaftKv.Testing;
using RaftKv.Testing.World;
using RaftKv.Tests.Backups;
using RaftKv.Tests.Objects.Upgrades;
using RaftKv.Transactions;

namespace RaftKv.Tests.Objects;

/// <summary>Source: docs/using/own-state.md. The first outcome that any replica records decides a command.</summary>
public sealed class ObjectOutcomeTests
{
    private const long Second = 1_000_000;

    private static readonly ObjectKeyLayout Keys = new("journal");
    private static readonly JournalBuild Old = new(IsFixed: false);
    private static readonly JournalBuild Fixed = new(IsFixed: true);

    [Long]
    [Fact]
    public async Task A_replica_blocked_by_a_query_delays_only_its_own_rejected_command()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, leaseTime: null, OneMember.RequestTime);
        ReplicatedObject<Journal>[] replicas = [.. cluster.Members.Select(Old.Open)];
        await Task.WhenAll(replicas.Select(replica => ReadAsync(replica).AsTask()));
        using ManualResetEventSlim free = new();
        TaskCompletionSource held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<bool> slow = replicas[0].QueryAsync(_ => held.TrySetResult() && free.Wait(Until.WaitLimit)).AsTask();
        await held.Task;

        Task rejected = PostAsync(replicas[0], 0, PostingKind.Rejected).AsTask();
        await Until.True(async () => await cluster.Members[1].CountAsync(Keys.EntryKeys) == 1, "the command is stored");

        Assert.Equal(0, await PostAsync(replicas[1], 1));
        Assert.Equal(1, Assert.Single(await ReadAsync(replicas[2])));
        Assert.False(slow.IsCompleted);
        free.Set();
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => rejected);
    }

    [Long]
    [Fact]
    public async Task A_recompiled_build_opens_a_restore_of_every_revision_around_a_rejected_command()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenSlowAsync();
        using ReplicatedObject<Journal> replica = Old.Open(store);
        await PostAsync(replica, 1);
        long first = store.Status.Revision;
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await PostAsync(replica, 2, PostingKind.Rejected));
        long last = store.Status.Revision;
        await site.SaveAtNextStartAsync(store);

        for (long revision = first; revision <= last; revision++)
        {
            KeyValueStore restored = await site.RestoreAsync(site.Newest with { Revision = revision });
            using ReplicatedObject<Journal> recompiled = new RecompiledBuild(IsFixed: false).Open(restored);
            Assert.Equal(1, await PostAsync(recompiled, 3));
        }
    }

    [Long]
    [Fact]
    public void Old_replicas_keep_serving_while_a_fixed_leader_sends_commands_they_cannot_apply_and_after_it_dies()
    {
        StoreWorld world = new(seed: 1);
        SimulatedNode leader = world.Cluster.Leader!;
        ReplicatedObject<Journal> canary = Fixed.Open(world.Store(leader));
        ReplicatedObject<Journal>[] others = [.. world.Cluster.Nodes.Where(node => node != leader).Select(node => Old.Open(world.Store(node)))];
        world.Cluster.Run(Second);
        List<int> acknowledged = [];
        List<Task<int[]>> queries = [];
        for (int id = 0; id < 36; id++)
        {
            queries.Add(ReadAsync(others[id % 2]).AsTask());
            Task<int> call = PostAsync(canary, id, PostingKind.Disputed).AsTask();
            world.Cluster.RunUntil(() => call.IsCompleted);
            if (call.IsCompletedSuccessfully)
                acknowledged.Add(id);
        }
        Assert.All(queries[..30], query => Assert.True(query.IsCompletedSuccessfully));

        world.Run(PostAsync(canary, 100));
        leader.Kill();

        Assert.NotEmpty(acknowledged);
        Assert.All(others, other => Assert.Equal([.. acknowledged, 100], world.Run(ReadAsync(other))));
    }

    [Fact]
    public void A_call_blocked_by_a_command_that_its_replica_cannot_apply_waits_for_a_starting_fixed_replica()
    {
        StoreWorld world = new(seed: 1);
        using (ReplicatedObject<Journal> first = Fixed.Open(world.Store(world.Cluster.Nodes[0])))
            world.Run(PostAsync(first, 1, PostingKind.Disputed));
        ValueTask<int[]> query = ReadAsync(Old.Open(world.Store(world.Cluster.Nodes[1])));
        world.Cluster.Run(Second);

        Fixed.Open(world.Store(world.Cluster.Nodes[0]));

        Assert.Equal([1], world.Run(query));
    }

    [Fact]
    public void A_stopping_replica_leaves_a_snapshot_if_another_replica_cannot_apply_its_commands()
    {
        StoreWorld world = new(seed: 1);
        ReplicatedObject<Journal> canary = Fixed.Open(world.Store(world.Cluster.Nodes[0]));
        world.Run(PostAsync(canary, 1, PostingKind.Disputed));
        ReplicatedObject<Journal> old = Old.Open(world.Store(world.Cluster.Nodes[1]));
        world.Run(ReadAsync(old));
        world.Run(PostAsync(canary, 2));

        Run(world, canary.SnapshotBeforeStopAsync(default));

        Stream log = world.Run(new ValueTask<Stream>(world.Store(world.Cluster.Nodes[0]).ReplicatedObjects.ReadLogAsync("journal")));
        Assert.Equal(0, JsonDocument.Parse(log).RootElement.GetArrayLength());
    }

    [Fact]
    public void A_build_that_changes_the_effect_of_a_command_is_reported_within_a_minute()
    {
        StoreWorld world = new(seed: 1);
        ReplicatedObject<Journal>[] replicas =
            [.. world.Cluster.Nodes.Index().Select(node => (node.Index == 0 ? Old with { Fee = 10 } : Old).Open(world.Store(node.Item)))];
        // Each snapshot doubles the time until the next automatic one.
        for (int i = 0; i < 10; i++)
            Run(world, replicas[1].SnapshotAsync());

        world.Run(PostAsync(replicas[1], 1000));
        world.Cluster.Run(60 * Second);

        Assert.Contains(replicas, replica => replica.Warning?.Contains("another replica had a different state", StringComparison.Ordinal) == true);
        Assert.Single(replicas.Select(replica => world.Run(ReadAsync(replica))[0]).Distinct());
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        long revision = store.Status.Revision;
        world.Cluster.Run(120 * Second);
        Assert.Equal((revision, 0), (store.Status.Revision, store.ReplicatedObjects.ActiveRunnerCount));
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_divergence_is_reported_within_a_minute_under_load_while_a_replica_is_paused(bool isLeaderPaused)
    {
        StoreWorld world = new(seed: 1);
        SimulatedNode[] nodes = [.. world.Cluster.Nodes.OrderBy(node => (node == world.Cluster.Leader) == isLeaderPaused)];
        ReplicatedObject<Journal>[] replicas = [.. nodes.Select(node => Old.Open(world.Store(node)))];
        for (int i = 0; i < 10; i++)
            Run(world, replicas[0].SnapshotAsync());
        replicas[1].Dispose();
        replicas[1] = (Old with { Fee = 10 }).Open(world.Store(nodes[1]));

        for (int second = 0; second < 60; second++)
        {
            _ = PostAsync(replicas[0], second).AsTask();
            world.Cluster.Run(Second);
            if (second == 28)
                nodes[2].Pause();
        }

        Assert.Contains(replicas, replica => replica.Warning?.Contains("another replica had a different state", StringComparison.Ordinal) == true);
    }

    [Long]
    [Fact]
    public void Replicas_that_agree_compare_their_states_once_without_storing_a_snapshot()
    {
        StoreWorld world = new(seed: 1);
        ReplicatedObject<Journal>[] replicas = [.. world.Cluster.Nodes.Select(node => Old.Open(world.Store(node)))];
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        for (int i = 0; i < 10; i++)
            Run(world, replicas[0].SnapshotAsync());
        world.Cluster.Run(20 * Second);

        world.Run(PostAsync(replicas[0], 1));
        long revision = store.Status.Revision;
        world.Cluster.Run(180 * Second);

        // A request and a hash.
        Assert.Equal((revision + 2, 0), (store.Status.Revision, store.ReplicatedObjects.ActiveRunnerCount));
    }

    [Long]
    [Fact]
    public async Task Queries_on_a_full_store_exclude_commands_whose_outcomes_cannot_be_recorded()
    {
        await using OneMember member = await OneMember.OpenAsync(storeBytesMax: 16 << 20);
        using (ReplicatedObject<Journal> first = Fixed.Open(member.Store))
            await PostAsync(first, 1);
        await member.Store.TransactAsync(Entry(Keys.EntryKey(seenRevision: 1, id: 1), new Posting(2, PostingKind.Disputed)));
        using ReplicatedObject<Journal> running = Fixed.Open(member.Store);
        await Until.True(async () => await running.QueryAsync(journal => journal.Ids.Count, serializable: true) == 2, "the command is applied");
        await Assert.ThrowsAsync<RaftKvException>(async () =>
        {
            for (int i = 0; i < 32; i++)
                await member.Store.PutAsync(new[] { (byte)'x', (byte)i }, Incompressible.Bytes(1 << 20));
        });

        Assert.Equal(1, Assert.Single(await ReadAsync(running)));
        Assert.Equal(1, Assert.Single(await ReadAsync(Old.Open(member.Store))));
    }

    [Fact]
    public void A_command_that_release_dc9170f0_may_have_acknowledged_without_a_record_is_not_discarded()
    {
        StoreWorld world = new(seed: 1);
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        world.Run(store.TransactAsync(Entry([.. "raftkv/objects/journal/e0000000000010abcd000000000001"u8], new Posting(1, PostingKind.Disputed))));

        ReplicatedObject<Journal> old = Old.Open(store);
        world.Cluster.RunUntil(() => old.Fault is not null);
        Fixed.Open(store);
        world.Cluster.RunUntil(() => old.Fault is null);

        Assert.Equal([1], world.Run(ReadAsync(old)));
    }

    [Fact]
    public void A_command_that_throws_because_an_earlier_one_was_skipped_stops_no_replica()
    {
        StoreWorld world = new(seed: 1);
        ReplicatedObject<Bank>[] banks = [.. world.Cluster.Nodes.Select(node => ReplicatedObjectTests.Open(world.Store(node)))];
        ObjectOperations operations = world.Store(world.Cluster.Nodes[0]).ReplicatedObjects;
        world.Run(banks[0].ExecuteAsync(new Transfer("reserve", "a", 5)));
        world.Run(banks[0].ExecuteAsync(new Transfer("a", "b", 5)));
        JsonElement log = JsonDocument.Parse(world.Run(new ValueTask<Stream>(operations.ReadLogAsync("bank")))).RootElement;

        Run(world, operations.SkipCommandAsync("bank", log[0].GetProperty("position").GetString()!));

        Assert.All(banks, bank => Assert.Equal(["reserve"], world.Run(bank.QueryAsync(state => state.Accounts.Keys.ToArray()))));
    }

    private static Transaction Entry(byte[] key, Posting command) => Transaction.Always(
        Operation.Put(key, new ObjectLogEntry { Commands = [Old.WriteCommand(command)] }.Encode(key, isTransient: false)),
        Operation.Put(Keys.EntryCounterKey.Start, default));

    private static ValueTask<int> PostAsync(ReplicatedObject<Journal> replica, int id, PostingKind kind = PostingKind.Valid) =>
        replica.ExecuteAsync<int>(new Posting(id, kind));

    private static ValueTask<int[]> ReadAsync(ReplicatedObject<Journal> replica) => replica.QueryAsync(journal => journal.Ids.ToArray());

    private static void Run(StoreWorld world, Task call)
    {
        world.Cluster.RunUntil(() => call.IsCompleted);
        call.GetAwaiter().GetResult();
    }
}
