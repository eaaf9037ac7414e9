using Microsoft.Extensions.Caching.Distributed;
using RaftKv.Hosting.Caching;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Testing.Network;
using RaftKv.Tests.Objects;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>How many round trips between members each kind of call waits for, in virtual time.</summary>
public sealed class RoundTripTests
{
    private const string Read = "Linearizable read of a key";
    private const string Update = "`UpdateAsync`";
    private const string Optimistic = "Optimistic transaction";
    private const string Renewal = "Renew a lease";

    private static readonly byte[] Value = [1];
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly DistributedCacheEntryOptions Sliding = new() { SlidingExpiration = Hour };

    private static readonly Dictionary<string, Func<Caller, Task>> Calls = new()
    {
        ["Serializable read"] = static async on => await on.Store.GetAsync("k", new ReadOptions { Serializable = true }),
        [Read] = static async on => await on.Store.GetAsync("k"),
        ["Linearizable read of a range"] = static async on => await on.Store.RangeAsync(KeyRange.Prefix("k")),
        ["Put"] = static async on => await on.Store.PutAsync("k", "v"),
        ["Delete"] = static async on => await on.Store.DeleteAsync(KeyRange.Prefix("k")),
        ["Transaction that compares and writes"] = static async on => await on.Store.TransactAsync(
            Transaction.When(Compare.CreateRevision(KeyRange.Prefix("k")).Equal(0)).Then(Operation.Put(Value, Value))),
        ["Put with `TimeToLive`"] = static async on => await on.Store.PutAsync("k", "v", new PutOptions { TimeToLive = Hour }),
        [Update] = static async on => await on.Store.UpdateAsync("k", BankJson.Default.Int64, static old => old + 1),
        [Optimistic] = static async on => await on.Store.TransactAsync(static async keys => keys.Put("k", await keys.GetAsync("k") + "v")),
        ["`Counters.AddAsync`"] = static async on => await on.Store.Counters.AddAsync("k"),
        ["Grant a lease"] = static async on => await on.Store.Leases.GrantAsync(Hour),
        [Renewal] = static async on => await on.Store.Leases.KeepAliveAsync(on.Lease),
        ["Acquire and release a free lock"] = static async on => await (await on.Store.Locks.AcquireAsync("k")).DisposeAsync(),
        ["Acquire and release a semaphore"] = static async on => await (await on.Store.Semaphores.AcquireAsync("k", 2)).DisposeAsync(),
        ["Win an election and resign"] = static async on => await on.Store.Elections.LeadAsync("k", Value).FirstAsync(),
        ["Arrive last at a barrier"] = static async on => await on.Store.Barriers.SignalAndWaitAsync("k", 1),
        ["Enqueue an item"] = static async on => await on.Store.Queues.EnqueueAsync("k", Value),
        ["Enqueue 100 items in one transaction"] = static async on => await on.Store.TransactAsync(async transaction =>
        {
            for (int i = 0; i < 100; i++)
                await on.Store.Queues.EnqueueAsync(transaction, "k", Value);
        }),
        ["Enqueue, take and complete an item"] = static async on =>
        {
            await on.Store.Queues.EnqueueAsync("k", Value);
            await (await on.Store.Queues.TakeAsync("k"))!.CompleteAsync();
        },
        ["Query a replicated object"] = static async on => await on.Bank.QueryAsync(static bank => bank.Rate),
        ["Execute an object's command"] = static async on => await on.Bank.ExecuteAsync(new Note("n")),
        ["Read a sliding cache entry"] = static async on => Assert.NotNull(await on.Cache.GetAsync("k")),
        ["Write a sliding cache entry"] = static on => on.Cache.SetAsync("k", Value, Sliding),
    };

    private readonly ZonedCluster _zones = new();

    public static TheoryData<string> Names => [.. Calls.Keys];

    [Theory, Long]
    [MemberData(nameof(Names))]
    public void A_call_takes_the_documented_round_trips(string name) => _zones.AssertDocumented(name, store => Prepare(name, store));

    [Theory, Long]
    [InlineData(Update, 2, 2, 4)]
    [InlineData(Renewal, 1, 2, 2)]
    [InlineData("Acquire and release a free lock", 2, 2, 4)]
    [InlineData("Enqueue, take and complete an item", 3, 3, 6)]
    [InlineData("Execute an object's command", 2, 2, 4)]
    public void Calls_without_a_pause_keep_their_round_trips_beside_writes_on_the_other_follower(string name, int leader, int follower, int learner)
    {
        SplittableRandom random = new(1);
        KeepWriting();

        Assert.Equal(leader, Mean(Prepare(name, _zones.Leader)), tolerance: 0.05);
        Assert.Equal(follower, Mean(Prepare(name, _zones.Follower)), tolerance: 0.05);
        Assert.Equal(learner, Mean(Prepare(name, _zones.Learner)), tolerance: 0.05);

        // The first calls may take more round trips.
        double Mean(Func<Task> call) => Enumerable.Range(0, 10).Select(_ => _zones.CountTrips(call)).ToArray()[2..].Average();

        void KeepWriting()
        {
            _ = _zones.Stores[2].PutAsync("other", "v").AsTask();
            _zones.Cluster.Events.ScheduleAfter(random.Next((int)ZonedCluster.TripMicros), KeepWriting);
        }
    }

    [Theory, Long]
    [InlineData(Read, 1.25, 1.25)]
    [InlineData(Update, 2.3, 3.3)]
    [InlineData(Optimistic, 2.3, 3.3)]
    public void A_call_hardly_waits_while_each_member_starts_six_reads_in_a_round_trip(string name, double leaderMax, double followerMax)
    {
        SplittableRandom random = new(1);
        foreach (KeyValueStore store in _zones.Stores)
            KeepReading(store);

        Assert.InRange(Mean(Prepare(name, _zones.Leader)), 1, leaderMax);
        Assert.InRange(Mean(Prepare(name, _zones.Follower)), 1, followerMax);

        // The first call may take more round trips.
        double Mean(Func<Task> call) => Enumerable.Range(0, 41).Select(_ => _zones.CountTrips(call)).ToArray()[1..].Average();

        void KeepReading(KeyValueStore store)
        {
            _ = store.GetAsync("other").AsTask();
            _zones.Cluster.Events.ScheduleAfter(random.Next((int)ZonedCluster.TripMicros / 3), () => KeepReading(store));
        }
    }

    [Theory]
    [InlineData(Read, 1)]
    [InlineData(Renewal, 2)]
    public void A_call_on_a_follower_does_not_wait_for_an_earlier_call(string name, double trips) =>
        Assert.Equal(trips, CountTripsOfSecondCall(Prepare(name, _zones.Follower)), tolerance: 0.05);

    [Fact]
    public void Reads_stop_overlapping_only_while_a_round_trip_was_recently_short()
    {
        Func<Task> read = Prepare(Read, _zones.Follower);
        NetworkFaults zones = _zones.Cluster.Network.Faults;
        _zones.Cluster.Network.Faults = new NetworkFaults { DelayMicrosMin = 50, DelayMicrosMax = 50 };
        _zones.Cluster.Run(ZonedCluster.TripMicros);
        _zones.Wait(read());
        _zones.Cluster.Network.Faults = zones;
        Assert.Equal(1.75, CountTripsOfSecondCall(read), tolerance: 0.05);

        _zones.Cluster.Run(1_100_000);
        Assert.Equal(1, CountTripsOfSecondCall(read), tolerance: 0.05);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_lagging_follower_writes_a_sliding_entry_whose_lease_it_still_sees(bool isRevoked)
    {
        Func<Task> write = Prepare("Write a sliding cache entry", _zones.Follower);
        _zones.Wait(write());
        _zones.Wait(write());
        long lease = _zones.Wait(_zones.Leader.GetAsync("cache/k"))!.Lease;
        _zones.Cluster.Network.Clog(_zones.Leader.Status.NodeId, _zones.Follower.Status.NodeId);
        _zones.Wait(isRevoked ? _zones.Leader.Leases.RevokeAsync(lease).AsTask() : _zones.Leader.DeleteAsync("cache/k").AsTask());

        Task call = write();
        _zones.Cluster.Network.Heal();
        _zones.Wait(call);

        long newLease = _zones.Wait(_zones.Leader.GetAsync("cache/k"))!.Lease;
        Assert.Equal(isRevoked, newLease != lease);
        Assert.InRange(_zones.Wait(_zones.Leader.Leases.GetAsync(newLease))!.Remaining, Hour, 1.02 * Hour);
    }

    private double CountTripsOfSecondCall(Func<Task> call)
    {
        _zones.Wait(call());
        _zones.Cluster.Run(5 * ZonedCluster.TripMicros);
        Task first = call();
        _zones.Cluster.Run(ZonedCluster.TripMicros / 4);
        return _zones.CountTrips(() => Task.WhenAll(first, call()));
    }

    // The other follower prepares the data, so that the measured member's first call is really its first.
    private Func<Task> Prepare(string name, KeyValueStore store)
    {
        KeyValueStore other = _zones.Stores[2];
        TimeProvider time = _zones.Cluster.Nodes[0].Requests!.Time;
        if (name.Contains("cache", StringComparison.Ordinal))
            _zones.Wait(new StoreDistributedCache(other, "cache/", time).SetAsync("k", Value, Sliding));
        Caller caller = new(store, new StoreDistributedCache(store, "cache/", time), _zones.Wait(other.Leases.GrantAsync(Hour)).Id);
        return () => Calls[name](caller);
    }

    private sealed record Caller(KeyValueStore Store, IDistributedCache Cache, long Lease)
    {
        public ReplicatedObject<Bank> Bank => field ??= Store.OpenObject<Bank, BankJson>("bank");
    }
}
