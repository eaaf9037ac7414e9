using System.Collections.Concurrent;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Leases;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Partitions, wherever the store is.</summary>
public sealed class PartitionTests(Homes homes)
{
    // More than the operations that etcd allows in a transaction.
    private const int Count = 150;

    private static readonly HoldOptions Options = new() { TimeToLive = Homes.LeaseTime };

    [Slow]
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Partitions_are_shared_lost_one_by_one_and_handed_over(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        ConcurrentDictionary<int, (string Replica, PartitionOwnership Partition)> owners = new();
        int overlaps = 0;
        using CancellationTokenSource stopFirst = new(), stopSecond = new();
        Task first = RunAsync("first", stopFirst.Token);
        await Until.True(() => ShareOf("first") == Count, "the first replica has all partitions");
        Task second = RunAsync("second", stopSecond.Token);
        await Until.True(() => ShareOf("first") == Count / 2 && ShareOf("second") == Count / 2, "the partitions are balanced");
        PartitionOwnership[] before = [.. owners.Values.Select(static owner => owner.Partition)];
        PartitionOwnership deleted = owners[7].Partition, overwritten = owners[8].Partition;

        await store.DeleteAsync(KeyRange.Single(deleted.WaitEntry.Key));
        await UntilStartedAgainAsync(deleted);
        await store.PutAsync(overwritten.WaitEntry.Key, "by hand"u8.ToArray());
        await UntilStartedAgainAsync(overwritten);

        Assert.Equal(Count - 2, before.Count(static partition => partition.IsHeld));
        await Assert.ThrowsAsync<RaftKvException>(async () => await deleted.TransactAsync(Transaction.Always()));
        await stopFirst.CancelAsync();
        await first;
        await Until.True(() => ShareOf("second") == Count, "the second replica has all partitions");
        await stopSecond.CancelAsync();
        await second;
        Assert.Equal((0, 0), (overlaps, await store.CountAsync(KeyRange.Prefix("spread/"))));

        int ShareOf(string replica) => owners.Values.Count(owner => owner.Replica == replica);

        Task UntilStartedAgainAsync(PartitionOwnership lost) => Until.True(
            () => owners.TryGetValue(lost.Index, out (string, PartitionOwnership Partition) next) && next.Partition.FencingToken > lost.FencingToken,
            "the partition starts again");

        Task RunAsync(string replica, CancellationToken stopping) => store.Partitions.RunAsync("spread", Count, async (partition, lost) =>
        {
            if (!owners.TryAdd(partition.Index, (replica, partition)))
                Interlocked.Increment(ref overlaps);
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            owners.TryRemove(partition.Index, out _);
        }, Options, stopping);
    }

    [Fact]
    public async Task A_server_checks_each_key_that_a_renewal_names()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        PutOptions leased = new() { Lease = (await store.Leases.GrantAsync(Homes.LeaseTime)).Id };
        long first = (await store.PutAsync("renewed/1", "", leased)).Revision;
        await store.PutAsync("renewed/2", "", leased);
        long last = (await store.PutAsync("renewed/3", "", leased)).Revision;

        await store.DeleteAsync("renewed/2");

        Assert.False(await HoldRenewalScope.KeepAliveAsync(store.Leases, leased.Lease, new HeldKeys(first, last, 3)));
        Assert.True(await HoldRenewalScope.KeepAliveAsync(store.Leases, leased.Lease, new HeldKeys(first, last, 2)));
    }
}
