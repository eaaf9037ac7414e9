using RaftKv.Commands;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Leases;

/// <summary>Many keys expire during an outage. The tests count the keys that are deleted before a call returns.</summary>
public sealed class MassExpiryTests
{
    private const long Second = 1_000_000;
    private const int Leases = 24;
    internal const int KeysPerLease = 520;
    private const int Keys = Leases * KeysPerLease;

    [Theory, Long]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    public void A_mass_expiry_delays_only_the_calls_that_need_its_keys(int members, bool isPause)
    {
        StoreWorld world = new(
            seed: 1, members: members, format: MachineFormat.Newest, options: new KeyValueStoreOptions { TransactionOperationsMax = KeysPerLease });
        Fill(world);
        SimulatedNode node = CauseOutage(world, isPause);
        KeyValueStore store = world.Store(node);
        (long keysBefore, long deletedAtOnceMax) = (Keys, 0);
        SimulatedNode? leader = null;
        world.Cluster.OnBatchApplied = applying =>
        {
            if (applying == (leader ??= world.Cluster.Leader))
                (deletedAtOnceMax, keysBefore) = (Math.Max(deletedAtOnceMax, keysBefore - OverdueKeys(applying)), OverdueKeys(applying));
        };
        string lastOverdueKey = KeyOf(Leases - 1, 0);

        Task<KeyValue?> plain = store.GetAsync("plain").AsTask();
        Task<KeyValue?> local = store.GetAsync("plain", new ReadOptions { Serializable = true }).AsTask();
        Task<KeyValue?> alive = store.GetAsync("alive").AsTask();
        Task<KeyValue?> overdue = store.GetAsync(lastOverdueKey).AsTask();
        Task<PutResult> expiringPut = store.PutAsync("new", "", new PutOptions { TimeToLive = TimeSpan.FromHours(1) }).AsTask();
        Task<TransactionResult> redeem = store.TransactAsync(
            Transaction.When(Compare.Version(KeyOf(Leases - 2, 0)).Greater(0)).Then(Operation.Put("redeemed", ""))).AsTask();
        Task<long> count = store.CountAsync(KeyRange.Prefix("cache/")).AsTask();
        Task all = Task.WhenAll(plain, local, alive, overdue, expiringPut, redeem);
        world.Cluster.RunUntil(() => all.IsCompleted);

        Assert.True(all.IsCompletedSuccessfully, all.Exception?.ToString());
        Assert.InRange(OverdueKeys(node), Keys / 4, Keys);
        Assert.All([plain, local, alive], read => Assert.NotNull(world.Run(new ValueTask<KeyValue?>(read))));
        Assert.Null(world.Run(new ValueTask<KeyValue?>(overdue)));
        Assert.False(world.Run(new ValueTask<TransactionResult>(redeem)).Succeeded);
        Assert.Equal(0, world.Run(new ValueTask<long>(count)));
        Assert.InRange(deletedAtOnceMax, KeysPerLease, 1024);
    }

    // A member's first write also creates the session that all its writes use.
    [Fact, Long]
    public void A_first_write_that_waits_for_the_expiry_does_not_delay_the_next()
    {
        StoreWorld world = new(
            seed: 1, members: 1, format: MachineFormat.Newest, options: new KeyValueStoreOptions { TransactionOperationsMax = KeysPerLease });
        Fill(world);
        SimulatedNode node = CauseOutage(world, isPause: false);

        Task<DeleteResult> first = world.Store(node).DeleteAsync(KeyRange.Prefix("cache/")).AsTask();
        world.Run(world.Store(node).PutAsync("plain", "new"));

        Assert.False(first.IsCompleted);
        Assert.Equal(0, world.Run(new ValueTask<DeleteResult>(first)).Deleted);
    }

    [Fact]
    public void A_page_that_is_read_during_a_short_sweep_does_not_cost_a_scan_of_its_range()
    {
        StoreWorld world = new(
            seed: 1, members: 1, format: MachineFormat.Newest, options: new KeyValueStoreOptions { TransactionOperationsMax = KeysPerLease });
        Fill(world, TimeSpan.FromHours(1));
        SimulatedNode node = CauseOutage(world, isPause: false);
        KeyValueStore store = world.Store(node);
        long allocatedBefore = GC.GetAllocatedBytesForCurrentThread();

        Assert.Single(world.Run(store.RangeAsync(KeyRange.Prefix("cache/"), new RangeOptions { Limit = 1 })).Items);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 0, Keys * 64);
    }

    internal static string KeyOf(int lease, int number) => $"cache/{number:D3}/{lease:D2}";

    internal static long OverdueKeys(SimulatedNode node)
    {
        using MvccReadTransaction view = ((KeyValueStateMachine)node.Machine!).Store.BeginRead();
        return view.Range(new RangeQuery { Key = "cache/"u8.ToArray(), RangeEnd = "cache0"u8.ToArray(), CountOnly = true }).Count;
    }

    internal static void Fill(StoreWorld world, TimeSpan? timeToLive = null)
    {
        KeyValueStore store = world.Store(world.Cluster.Leader!);
        world.Run(store.PutAsync("plain", ""));
        world.Run(store.PutAsync("alive", "", new PutOptions { TimeToLive = TimeSpan.FromHours(1) }));
        for (int lease = 0; lease < Leases; lease++)
        {
            PutOptions options = new() { Lease = TtlLeaseIdRange.FirstId + 1 + lease };
            world.Run(store.Leases.GrantAsync(timeToLive ?? TimeSpan.FromSeconds(10), options.Lease));
            world.Run(store.TransactAsync(
                Transaction.Always([.. Enumerable.Range(0, KeysPerLease).Select(number => Operation.Put(KeyOf(lease, number), "", options))])));
        }
        world.Cluster.Run(Second);
    }

    // Returns a follower, if there is one.
    internal static SimulatedNode CauseOutage(StoreWorld world, bool isPause)
    {
        List<SimulatedNode> all = [.. world.Cluster.Nodes];
        all.ForEach(isPause ? static node => node.Pause() : static node => node.Crash());
        world.Cluster.Run(20 * Second);
        // Each log entry takes longer than the timers of elections and retries, as the deletions do on a real disk.
        all.ForEach(static node => node.Conditions.FlushDelayMicros = 50_000);
        all.ForEach(isPause ? static node => node.Resume() : static node => node.Start());
        all.ForEach(node => world.Store(node));
        world.Cluster.RunUntil(() => world.Cluster.Leader is not null);
        return all.Find(node => node != world.Cluster.Leader) ?? all[0];
    }
}
