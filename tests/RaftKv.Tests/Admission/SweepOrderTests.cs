using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Testing.World;
using RaftKv.Tests.Coordination;
using RaftKv.Tests.Leases;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/reference/limits.md, "Expiry". A follower writes while the leader deletes the keys that have expired in an outage.</summary>
[Long]
public sealed class SweepOrderTests
{
    // The sweep takes more than twice as long.
    private const double UndelayedSecondsMax = 1;

    private static readonly KeyRange Overdue = KeyRange.Prefix("cache/");
    private static readonly LockOptions Briefly = new() { WaitTimeout = TimeSpan.FromMilliseconds(1) };

    [Slow]
    [Theory, InlineData("fenced", 300), InlineData("plain", 300), InlineData("alive", 300), InlineData("separate", 1500)]
    public void Conditional_writes_that_read_no_overdue_key_share_their_wait(string condition, int count)
    {
        Sweep sweep = new(seed: 1);
        LockHandle held = sweep.World.Run(sweep.Store.Locks.AcquireAsync("job"));
        Task deletion = sweep.Store.DeleteAsync(Overdue).AsTask();

        long[] revisions = [.. sweep.RunAll(count, number => condition == "fenced"
            ? held.TransactAsync(Transaction.Always(Operation.Put($"{number}", "")))
            : sweep.Store.TransactAsync(PutIfMissingOrNot(condition == "separate" ? $"{number}" : condition, $"{number}")))
            .Select(static result => result.Revision)];

        Assert.False(deletion.IsCompleted);
        if (condition != "separate")
            Assert.Equal(revisions.Order(), revisions);
    }

    // Together they have more leases than a member may ask its leader about.
    [Fact, Slow]
    public void Many_writes_that_each_read_many_leases_are_not_refused()
    {
        Sweep sweep = new(seed: 1);
        PutOptions[] options =
            [.. Enumerable.Range(0, 400).Select(static number => new PutOptions { Lease = TtlLeaseIdRange.FirstId + 100 + number })];
        sweep.RunAll(options.Length, number => sweep.Store.Leases.GrantAsync(TimeSpan.FromHours(1), options[number].Lease));
        sweep.RunAll(options.Length, number => sweep.Store.PutAsync($"live/{number}", "", options[number]));

        Transaction write = Transaction.When(Compare.Version(KeyRange.Prefix("live/")).Greater(0)).Then(Operation.Put("result", ""));
        Assert.All(sweep.RunAll(400, _ => sweep.Store.TransactAsync(write)), static result => Assert.True(result.Succeeded));
    }

    [Slow]
    [Theory, InlineData("lock"), InlineData("barrier"), InlineData("claim"), InlineData("presence")]
    public void A_revocation_by_the_library_does_not_make_unrelated_puts_wait_for_a_held_write(string owner)
    {
        Sweep sweep = new(seed: 1);
        KeyValueStore store = sweep.Store;
        sweep.AcquireOnLeader("job");
        long[] leases = [.. sweep.World.Run(store.Leases.ListAsync()).Where(static id => !TtlLeaseIdRange.Contains(id))];
        Task deletion = store.DeleteAsync(Overdue).AsTask();

        Task failure = owner switch
        {
            "lock" => store.Locks.AcquireAsync("job", Briefly).AsTask(),
            "barrier" => store.Barriers.SignalAndWaitAsync("barrier", 2, new WaitOptions { WaitTimeout = Briefly.WaitTimeout }).AsTask(),
            "claim" => LoseClaimAsync(),
            _ => LosePresenceAsync(),
        };
        sweep.World.Cluster.RunUntil(() => failure.IsCompleted);
        sweep.RunAll(300, number => store.PutAsync($"{number}", ""));

        Assert.False(deletion.IsCompleted);
        Assert.Equal(leases, sweep.World.Run(store.Leases.ListAsync()).Where(static id => !TtlLeaseIdRange.Contains(id)));

        async Task LoseClaimAsync()
        {
            await store.Queues.EnqueueAsync("queue", "item"u8.ToArray()).InPlace();
            QueueItem item = (await store.Queues.TakeAsync("queue").InPlace())!;
            await store.DeleteAsync(KeyRange.Single(item.WaitEntry.Key)).InPlace();
            await item.DisposeAsync().InPlace();
        }

        async Task LosePresenceAsync()
        {
            QueueConsumer consumer = store.Queues.CreateConsumer("queue", new QueueConsumerOptions(), TimeSpan.FromMinutes(1));
            ConsumerPresenceKey key = new(consumer.Context, consumer.KeyLayout.WaitingProcessKeys, publishesClock: false, static () => { });
            await key.WriteAsync(TimeSpan.FromMinutes(1), seenRevision: 1).InPlace();
            key.ReleaseLease(mayHaveKey: true);
        }
    }

    // A decorator may rename keys, so the library does not know them.
    [Slow]
    [Theory, InlineData("job/", false), InlineData("other/", true)]
    public void A_failed_wait_for_a_lock_keeps_its_key_until_an_earlier_write_that_may_read_it_has_run(string readPrefix, bool isDecorated)
    {
        Sweep sweep = new(seed: 1);
        using CancellationTokenSource waiter = new();
        IKeyValueStore store = isDecorated ? new InterposedClient(sweep.Store) : sweep.Store;
        sweep.World.Run(sweep.Store.Locks.AcquireAsync("job"));
        Task wait = new CoordinationServices(store, StoreContext.Of(sweep.Store).Clock).Locks
            .AcquireAsync("job", cancellationToken: waiter.Token).AsTask();
        while (sweep.World.Run(sweep.Store.CountAsync(KeyRange.Prefix("job/"))) < 2)
            Assert.False(wait.IsCompleted);
        sweep.World.Cluster.Run(100_000);

        Task<TransactionResult> held =
            sweep.Store.TransactAsync(Transaction.Always(Operation.Range(KeyRange.Prefix(readPrefix)), Operation.Delete(Overdue))).AsTask();
        waiter.Cancel();
        sweep.World.Cluster.Run(1_000_000);

        Assert.False(held.IsCompleted);
        Assert.Equal(2, sweep.World.Run(sweep.Store.CountAsync(KeyRange.Prefix("job/"))));
        sweep.World.Cluster.RunUntil(() => held.IsCompleted);
        sweep.World.Cluster.Run(1_000_000);
        Assert.Equal(1, sweep.World.Run(sweep.Store.CountAsync(KeyRange.Prefix("job/"))));
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Held_writes_check_their_keys_again_together_after_another_outage(bool pausesAll)
    {
        Sweep sweep = new(seed: 1);
        using CancellationTokenSource deleter = new();
        sweep.World.Run(sweep.Store.PutAsync("token", "", new PutOptions { TimeToLive = TimeSpan.FromSeconds(3) }));
        _ = sweep.Store.DeleteAsync(Overdue, cancellationToken: deleter.Token).AsTask();
        Task unexpired = Task.WhenAll(Enumerable.Range(0, 300).Select(_ => RedeemAsync("missing")));
        Task<TransactionResult> expired = RedeemAsync("token");
        sweep.World.Cluster.Run(400_000);

        List<SimulatedNode> paused = [.. sweep.World.Cluster.Nodes.Where(node => pausesAll || node != sweep.Follower)];
        paused.ForEach(static node => node.Pause());
        sweep.World.Cluster.Run(10_000_000);
        paused.ForEach(static node => node.Resume());
        deleter.Cancel();

        sweep.World.Complete(new ValueTask(unexpired));
        Assert.NotEqual(0, MassExpiryTests.OverdueKeys(sweep.Follower));
        Assert.False(sweep.World.Run(new ValueTask<TransactionResult>(expired)).Succeeded);

        Task<TransactionResult> RedeemAsync(string key) =>
            sweep.Store.TransactAsync(Transaction.When(Compare.Version(key).Greater(0)).Then(Operation.Put("cache/redeemed", ""))).AsTask();
    }

    // Each group of keys has its own writes. Only the first groups contain a write that waits for the sweep.
    [Fact, Slow]
    public void Writes_to_the_same_keys_keep_their_order_and_unrelated_writes_are_not_delayed() => Rounds.Run(5, random =>
    {
        const int GroupCount = 6;
        Sweep sweep = new(random.NextUInt64(), isPause: random.Chance(0.5));
        (KeyValueStore store, int heldGroupCount) = (sweep.Store, random.Range(1, 3));
        LockHandle held = sweep.World.Run(store.Locks.AcquireAsync("job"));
        sweep.AcquireOnLeader("taken");
        List<(int Group, Task<(long Position, double Seconds)> Write)> calls = [];
        for (int number = random.Range(200, 400); number > 0; number--)
        {
            int group = random.Next(GroupCount);
            if (group == GroupCount - 1 && random.Chance(0.2))
                _ = store.Locks.AcquireAsync("taken", Briefly).AsTask();
            calls.Add((group, WriteAsync(group, $"{group}/body", group < heldGroupCount && random.Chance(0.2) ? -1 : random.Next(4))));
            sweep.World.Cluster.Run(random.Chance(0.9) ? 0 : random.Next(30_000));
        }
        sweep.World.Complete(new ValueTask(Task.WhenAll(calls.Select(static call => call.Write))));

        Assert.Contains(calls, static call => call.Write.Result.Seconds > UndelayedSecondsMax);
        Assert.All(
            calls.Where(call => call.Group >= heldGroupCount), static call => Assert.InRange(call.Write.Result.Seconds, 0, UndelayedSecondsMax));
        Assert.All(
            calls.GroupBy(static call => call.Group, static call => call.Write.Result.Position),
            static positions => Assert.Equal(positions.Order(), positions));

        // A deletion of nothing has the revision of the write before it, so it sorts after a put with the same revision.
        async Task<(long Position, double Seconds)> WriteAsync(int group, string key, int kind)
        {
            double startedAt = sweep.World.Seconds;
            long position = kind switch
            {
                -1 => 2 * (await store.TransactAsync(Transaction.Always(Operation.Put(key, ""), Operation.Range(Overdue))).InPlace()).Revision,
                0 => 2 * (await store.PutAsync(key, "").InPlace()).Revision,
                1 => (2 * (await store.DeleteAsync(KeyRange.Prefix($"{group}/")).InPlace()).Revision) + 1,
                2 when group >= heldGroupCount => 2 * (await held.TransactAsync(Transaction.Always(Operation.Put(key, ""))).InPlace()).Revision,
                _ => 2 * (await store.TransactAsync(PutIfMissingOrNot(key, key)).InPlace()).Revision,
            };
            return (position, sweep.World.Seconds - startedAt);
        }
    });

    private static Transaction PutIfMissingOrNot(string comparedKey, string key) =>
        Transaction.When(Compare.Version(comparedKey).Equal(0)).Then(Operation.Put(key, "missing")).Else(Operation.Put(key, "found"));

    private sealed class Sweep
    {
        public Sweep(ulong seed, bool isPause = false)
        {
            KeyValueStoreOptions options =
                new() { TransactionOperationsMax = MassExpiryTests.KeysPerLease, RequestTimeout = TimeSpan.FromMinutes(1) };
            World = new StoreWorld(seed, format: MachineFormat.Newest, options: options);
            MassExpiryTests.Fill(World);
            // Messages keep their order, as on a TCP connection.
            World.Cluster.Network.Faults = new() { DelayMicrosMin = 10_000, DelayMicrosMax = 10_000 };
            Follower = MassExpiryTests.CauseOutage(World, isPause);
            foreach (SimulatedNode node in World.Cluster.Nodes)
                node.Conditions.FlushDelayMicros = 100_000;
        }

        public StoreWorld World { get; }

        public SimulatedNode Follower { get; }

        public KeyValueStore Store => World.Store(Follower);

        public void AcquireOnLeader(string name) => World.Run(World.Store(World.Cluster.Leader!).Locks.AcquireAsync(name));

        public T[] RunAll<T>(int count, Func<int, ValueTask<T>> write) =>
            World.Run(new ValueTask<T[]>(Task.WhenAll(Enumerable.Range(0, count).Select(number => write(number).AsTask()))));
    }
}
