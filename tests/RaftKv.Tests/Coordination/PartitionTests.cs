using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using static RaftKv.Tests.Coordination.PartitionFleet;

namespace RaftKv.Tests.Coordination;

/// <summary>Source: docs/using/partitions.md.</summary>
public sealed class PartitionTests
{
    private const long TimeToLive = 10 * Second;

    private static readonly Transaction Checkpoint = Transaction.Always(Operation.Put("poller/checkpoint", ""));

    // The expected values come from Python's hashlib.
    [Theory]
    [InlineData("", 64, 20)]
    [InlineData("device-1", 64, 12)]
    [InlineData("device-1", 7, 6)]
    [InlineData("Zürich", 1024, 565)]
    public void A_key_has_the_documented_partition(string key, int count, int index) =>
        Assert.Equal((index, index), (Partitions.IndexOf(key, count), Partitions.IndexOf(KeyRange.ToUtf8(key), count)));

    [Theory, InlineData(0), InlineData(Partitions.CountMax + 1)]
    public void A_count_that_is_out_of_range_is_refused(int count) => SimulatedMember.Run(async member =>
    {
        Assert.Throws<InvalidRequestException>(() => Partitions.IndexOf("key", count));
        InvalidRequestException refused = await Assert.ThrowsAsync<InvalidRequestException>(
            () => member.Store.Partitions.RunAsync(Name, count, static (_, _) => Task.CompletedTask));
        Assert.Contains($"is {count}, but must be 1 to 4096", refused.Message, StringComparison.Ordinal);
    });

    [Theory, InlineData(64), InlineData(2)]
    public void A_rolling_restart_moves_only_the_partitions_that_must_move_each_within_a_second(int count) => Run(async (member, fleet) =>
    {
        fleet.WindDownMicros = 2 * Second;
        List<Replica> replicas = [];
        foreach (KeyValueStore store in member.Stores)
            await JoinAsync(store);
        foreach (KeyValueStore store in member.Stores)
        {
            (int calls, int share) = (fleet.Calls.Count, fleet.ShareOf(replicas[0]));
            await replicas[0].StopAsync();
            replicas.RemoveAt(0);
            await fleet.BalanceAsync(count, replicas);
            Assert.Equal(share, fleet.Calls.Count - calls);
            await JoinAsync(store);
        }

        fleet.AssertNoOverlap();
        foreach (Call[] owners in fleet.Calls.GroupBy(static call => call.Partition.Index).Select(static calls => calls.ToArray()))
            Assert.All(owners.Zip(owners.Skip(1)), static move => Assert.InRange(move.Second.StartedAt - move.First.EndedAt!.Value, 0, Second));

        async Task JoinAsync(KeyValueStore store)
        {
            int calls = fleet.Calls.Count;
            replicas.Add(fleet.Start(store, count));
            await member.SettleAsync();
            await fleet.BalanceAsync(count, replicas);
            Assert.Equal(fleet.ShareOf(replicas[^1]), fleet.Calls.Count - calls);
        }
    });

    [Fact]
    public void A_partition_does_not_wait_for_the_other_methods_of_its_stopping_replica() => Run(async (member, fleet) =>
    {
        using CancellationTokenSource stopping = new();
        TaskCompletionSource[] methods = [new(), new(), new(), new()];
        Task stopped = member.Store.Partitions.RunAsync(Name, 4, (partition, _) => methods[partition.Index].Task, stopping: stopping.Token);
        await member.SettleAsync();
        Replica next = fleet.Start(member.Stores[1], 4);

        stopping.Cancel();
        Array.ForEach(methods[1..], static method => method.SetResult());
        await member.SettleAsync();

        Assert.Equal((3, false), (fleet.ShareOf(next), stopped.IsCompleted));
        methods[0].SetResult();
        await fleet.BalanceAsync(4, next);
        await stopped;
    });

    [Fact]
    public void A_canceled_method_can_store_a_checkpoint_until_it_ends_and_never_afterward() => Run(async (member, fleet) =>
    {
        fleet.WindDownMicros = 3 * TimeToLive;
        Replica first = fleet.Start(member.Stores[0], 1);
        await fleet.BalanceAsync(1, first);
        Replica second = fleet.Start(member.Stores[1], 1);
        PartitionOwnership old = fleet.Calls[0].Partition;

        Task stopped = first.StopAsync();
        await member.DelayAsync(2 * TimeToLive);

        Assert.True(old.Lost.IsCancellationRequested);
        Assert.Single(fleet.Calls);
        await old.TransactAsync(Checkpoint);
        await stopped;
        await fleet.BalanceAsync(1, second);
        Assert.True(fleet.Calls[1].Partition.FencingToken > old.FencingToken);
        Assert.Equal(RaftKvError.LeaseNotFound, (await Assert.ThrowsAsync<RaftKvException>(async () => await old.TransactAsync(Checkpoint))).Error);
    });

    // A new leader gives the lease its full time to live again.
    [Theory, InlineData(false, TimeToLive + (2 * Second)), InlineData(true, TimeToLive + (5 * Second))]
    public void After_a_crash_only_the_partitions_of_that_replica_move(bool isLeader, long microsMax) => Run(async (member, fleet) =>
    {
        List<Replica> replicas = [.. member.Stores.Select(store => fleet.Start(store, 64))];
        await fleet.BalanceAsync(64, replicas);
        await member.SettleAsync();
        int victim = member.Stores.Index().First(entry => entry.Item.Status.Role == Role.Leader == isLeader).Index;
        (int calls, int share) = (fleet.Calls.Count, fleet.ShareOf(replicas[victim]));

        member.Cluster.Nodes[victim].Crash();
        replicas[victim].HasCrashed = true;
        replicas.RemoveAt(victim);

        long micros = await fleet.BalanceAsync(64, replicas);
        TestContext.Current.TestOutputHelper!.WriteLine($"Virtual time: {micros / 1000} ms");
        Assert.InRange(micros, 0, microsMax);
        Assert.Equal(share, fleet.Calls.Count - calls);
    });

    [Theory, InlineData(40, 4), InlineData(1024, 20, Traits = ["Category", "Long"])]
    public void Replicas_settle_within_five_seconds_with_one_lease_and_one_watch_each_and_then_write_nothing(int count, int replicaCount) =>
        Run(async (member, fleet) =>
        {
            int watches = 0;
            PassThrough[] stores =
                [.. member.Stores.Select(store => new PassThrough(store) { Before = (call, _) => watches += call == "Watch" ? 1 : 0 })];
            List<Replica> replicas = [fleet.Start(stores[0], count)];
            long micros = await fleet.BalanceAsync(count, replicas);
            replicas.AddRange(Enumerable.Range(1, replicaCount - 1).Select(index => fleet.Start(stores[index % 3], count)));

            micros += await fleet.BalanceAsync(count, replicas);

            TestContext.Current.TestOutputHelper!.WriteLine($"Virtual time: {micros / 1000} ms, calls: {fleet.Calls.Count}");
            Assert.InRange(micros, 0, 5 * Second);
            await member.SettleAsync();
            RangeResult settled = await member.Store.RangeAsync(KeyRange.All);
            await member.DelayAsync(3 * TimeToLive);
            Assert.Equal(settled.Revision, (await member.Store.RangeAsync(KeyRange.All)).Revision);
            Assert.Equal((replicaCount, replicaCount), (watches, (await member.Store.Leases.ListAsync()).Count));
            Assert.Equal(count, replicas.Sum(fleet.ShareOf));
            // Restores and salvage recognize the keys of holds by this.
            Assert.All(settled.Items, static pair => Assert.True(LockKeyMatcher.Matches(pair)));
        });

    [Theory, InlineData(false), InlineData(true)]
    public void A_partition_whose_key_is_deleted_or_overwritten_is_lost_alone_and_starts_again(bool overwrites) => Run(async (member, fleet) =>
    {
        fleet.WindDownMicros = 2 * Second;
        Replica replica = fleet.Start(member.Store, 8);
        await fleet.BalanceAsync(8, replica);
        PartitionOwnership broken = fleet.Calls[3].Partition;

        await member.Store.TransactAsync(Transaction.Always(
            overwrites ? Operation.Put(broken.WaitEntry.Key, default) : Operation.Delete(KeyRange.Single(broken.WaitEntry.Key))));
        await member.DelayAsync(Second / 2);

        Assert.Equal([broken], fleet.Calls.Select(static call => call.Partition).Where(static partition => partition.Lost.IsCancellationRequested));
        await member.DelayAsync(2 * TimeToLive);
        Assert.Equal((9, 8), (fleet.Calls.Count, fleet.ShareOf(replica)));
        Assert.True(fleet.Calls[8].Partition.FencingToken > broken.FencingToken);
        fleet.AssertNoOverlap();
        Assert.Contains($"partition {broken.Index} of poller", Assert.Single(member.Log.LinesOf(651)), StringComparison.Ordinal);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_replica_starts_over_when_all_keys_are_deleted_or_its_lease_is_revoked(bool revokes) => Run(async (member, fleet) =>
    {
        Replica replica = fleet.Start(member.Store, 8);
        await fleet.BalanceAsync(8, replica);

        if (revokes)
            await member.Store.Leases.RevokeAsync(fleet.Calls[0].Partition.WaitEntry.Lease.Id);
        else
            await member.Store.DeleteAsync(KeyRange.Prefix($"{Name}/"));
        await member.SettleAsync();

        Assert.Equal((16, 8), (fleet.Calls.Count, fleet.ShareOf(replica)));
        fleet.AssertNoOverlap();
    });

    [Fact]
    public void A_lagging_replica_keeps_its_partitions_while_the_others_take_those_that_it_cannot_claim() => Run(async (member, fleet) =>
    {
        (int index, KeyValueStore follower) = member.Stores.Index().First(entry => entry.Item != member.Store);
        Replica[] replicas = [fleet.Start(member.Store, 12), fleet.Start(follower, 12), fleet.Start(member.Store, 12)];
        await fleet.BalanceAsync(12, replicas);
        PartitionOwnership[] lagging = [.. fleet.Running.Where(call => call.Replica == replicas[1]).Select(static call => call.Partition)];
        SimulatedNode node = member.Cluster.Nodes[index];

        node.Conditions.DiskHangs = true;
        await replicas[2].StopAsync();
        await member.Store.DeleteAsync(KeyRange.Single(lagging[1].WaitEntry.Key));
        await member.DelayAsync(TimeToLive / 2);
        Assert.Equal([true, false, true, true], lagging.Select(static partition => partition.IsHeld));
        await member.DelayAsync(2 * TimeToLive);

        Assert.Equal((9, 3), (fleet.ShareOf(replicas[0]), fleet.ShareOf(replicas[1])));
        Assert.Single(member.Log.LinesOf(656));
        node.EndHang();
        await fleet.BalanceAsync(12, replicas[..2]);
        fleet.AssertNoOverlap();
    });

    [Fact]
    public void A_renewal_finds_the_deleted_keys_among_many_partitions_of_a_lagging_member() => Run(async (member, fleet) =>
    {
        (int index, KeyValueStore follower) = member.Stores.Index().First(entry => entry.Item != member.Store);
        await fleet.BalanceAsync(200, fleet.Start(follower, 200));
        PartitionOwnership[] deleted = [fleet.Calls[0].Partition, fleet.Calls[101].Partition, fleet.Calls[199].Partition];

        member.Cluster.Nodes[index].Conditions.DiskHangs = true;
        foreach (PartitionOwnership partition in deleted)
            await member.Store.DeleteAsync(KeyRange.Single(partition.WaitEntry.Key));
        await member.DelayAsync(TimeToLive / 3);

        Assert.Equal(deleted, fleet.Calls.Select(static call => call.Partition).Where(static partition => !partition.IsHeld));
    });

    [Fact]
    public void A_replica_that_is_cut_off_is_canceled_before_the_next_owner_starts_and_gets_a_share_again() => Run(async (member, fleet) =>
    {
        Replica[] replicas = [.. member.Stores.Select(store => fleet.Start(store, 6))];
        await fleet.BalanceAsync(6, replicas);

        member.Cluster.Network.Isolate(member.Cluster.Nodes[0].Id, member.Cluster.Nodes.Select(static node => node.Id));
        await fleet.BalanceAsync(6, replicas[1..]);
        member.Cluster.Network.Heal();

        await fleet.BalanceAsync(6, replicas);
        fleet.AssertNoOverlap();
    });

    [Fact]
    public void A_rollout_changes_the_count_when_its_last_old_replica_has_stopped_and_the_counts_never_overlap() => Run(async (member, fleet) =>
    {
        fleet.WindDownMicros = 2 * Second;
        Replica[] old = [fleet.Start(member.Stores[0], 4), fleet.Start(member.Stores[1], 4)];
        await fleet.BalanceAsync(4, old);

        Replica[] changed = [fleet.Start(member.Stores[2], 6), fleet.Start(member.Stores[0], 6)];
        await old[0].StopAsync();
        await member.DelayAsync(2 * TimeToLive);

        Assert.Equal((4, 4), (fleet.ShareOf(old[1]), fleet.Running.Count()));
        Assert.Equal(4, member.Log.LinesOf(655).Length);
        await old[1].StopAsync();
        await fleet.BalanceAsync(6, changed);
        fleet.AssertNoOverlap();
    });

    [Fact]
    public void A_method_that_throws_is_retried_with_a_doubling_delay_while_the_others_continue() => SimulatedMember.Run(async member =>
    {
        List<(int Index, double Second)> calls = [];
        TimeProvider clock = member.Store.TimeProvider;
        long startedAt = clock.GetTimestamp();
        _ = member.Store.Partitions.RunAsync(Name, 2, (partition, _) =>
        {
            calls.Add((partition.Index, Math.Round(clock.GetElapsedTime(startedAt).TotalSeconds)));
            return partition.Index == 1 && calls.Count <= 8 ? throw new IOException("No device.") : new TaskCompletionSource().Task;
        });

        await member.DelayAsync(80 * Second);
        Assert.Equal(new WorkFailure(7, "IOException: No device."), await StoredFailureAsync());
        await member.DelayAsync(45 * Second);

        Assert.Equal([(0, 0), (1, 0), (1, 1), (1, 3), (1, 7), (1, 15), (1, 31), (1, 61), (1, 91)], calls.Order());
        Assert.Equal(7, member.Log.LinesOf(652).Length);
        Assert.Null(await StoredFailureAsync());

        async Task<WorkFailure?> StoredFailureAsync() =>
            PartitionKeys.ReadOwnerValue((await member.Store.RangeAsync(Keys.OwnerRange(2, 1))).Items[0]).Failure;
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_method_that_returns_is_called_again_after_a_second_even_if_it_disposes_of_its_ownership(bool disposes) => Run(async (member, _) =>
    {
        int calls = 0;
        Task running = member.Store.Partitions.RunAsync(Name, 1, async (partition, _) =>
        {
            calls++;
            if (disposes)
                await partition.DisposeAsync();
        });

        await member.DelayAsync(4 * Second + (Second / 2));

        Assert.Equal((5, false), (calls, running.IsCompleted));
        Assert.Empty(member.Log.Warnings);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_failed_release_or_a_lost_response_to_a_claim_leaves_the_others_held_and_no_partition_idle(bool isClaim) =>
        Run(async (member, fleet) =>
        {
            InterposedMember flaky = new(member.Store);
            Replica[] replicas = [fleet.Start(flaky, 4), fleet.Start(member.Stores[1], 4)];
            await fleet.BalanceAsync(4, replicas);
            PartitionOwnership kept = fleet.Running.Where(call => call.Replica == replicas[0]).MinBy(call => call.Partition.FencingToken)!.Partition;
            int failures = 0;
            Func<string, Task> failOnce = call => call == "Transact" && failures++ == 0 ? throw new IOException("Reset.") : Task.CompletedTask;

            if (isClaim)
            {
                flaky.After = failOnce;
                await replicas[1].StopAsync();
                await fleet.BalanceAsync(4, replicas[0]);
            }
            else
            {
                flaky.Before = failOnce;
                Replica[] all = [.. replicas, fleet.Start(member.Store, 4), fleet.Start(member.Store, 4)];
                await fleet.BalanceAsync(4, all);
            }

            Assert.True(failures > 1 && kept.IsHeld);
            fleet.AssertNoOverlap();
        });

    private static void Run(Func<SimulatedMember, PartitionFleet, Task> test) =>
        SimulatedMember.Run(members: 3, leaseTime: null, member => test(member, new PartitionFleet(member)));
}
