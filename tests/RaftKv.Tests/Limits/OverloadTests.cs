using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node.Threads;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>Source: docs/reference/limits.md, "Overload".</summary>
public sealed class OverloadTests
{
    private const int Calls = 40;
    private const int ValueBytes = 20_000;

    public static TheoryData<string> Kinds => ["put", "expiring put", "transaction", "enqueue"];

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Waiters_own_their_data_and_a_canceled_one_is_never_sent(string kind)
    {
        (StoreWorld world, KeyValueStore store) = Start(new KeyValueStoreOptions());
        using CancellationTokenSource impatience = new();
        Task[] calls = StartWrites(store, kind, number => number == Calls / 2 ? impatience.Token : CancellationToken.None);
        impatience.Cancel();
        world.Cluster.RunUntil(() => calls.All(static call => call.IsCompleted));

        Assert.True(calls[Calls / 2].IsCanceled);
        Assert.Equal(Enumerable.Range(0, Calls).Where(static number => number != Calls / 2), ReadNumbers(world, store));
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Waiters_that_cannot_finish_in_time_are_refused_with_one_warning(string kind)
    {
        using LineLogger log = new();
        (StoreWorld world, KeyValueStore store) = Start(new KeyValueStoreOptions { LoggerFactory = log });
        SimulatedNode node = world.Cluster.Leader!;
        node.Conditions.DiskHangs = true;
        Task[] calls = StartWrites(store, kind, static _ => CancellationToken.None);
        int waiting = store.WriteQueues.Reporter.WaitingCount;
        world.Cluster.RunUntil(() => calls[^1].IsCompleted);
        node.EndHang();
        world.Cluster.RunUntil(() => calls.All(static call => call.IsCompleted));

        Assert.InRange(waiting, Calls / 2, Calls - 2);
        Assert.All(calls[^waiting..], static call =>
            Assert.True(call.Exception?.InnerException is RaftKvException { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied }));
        Assert.Equal(Enumerable.Range(0, Calls - waiting), ReadNumbers(world, store));
        Assert.Single(log.Warnings, static warning => warning.EventId == 430);
        Assert.Equal(0, store.WriteQueues.Reporter.WaitingCount);
    }

    [Fact]
    public void A_member_that_is_behind_with_applying_refuses_a_put_that_would_miss_its_clients_deadline()
    {
        (StoreWorld world, KeyValueStore store) = Start(new KeyValueStoreOptions());
        ManualTime serverTime = new() { Epoch = DateTimeOffset.UnixEpoch };
        world.Cluster.Leader!.Conditions.ApplyDelayMicros = 2_000_000;
        Task first = store.PutAsync("first", "").AsTaskInPlace();
        world.Cluster.RunUntil(() => store.WriteQueues.MeasureApplyLag() > TimeSpan.FromSeconds(1.5));
        world.Cluster.Leader.Conditions.ApplyDelayMicros = 0;

        Task hurried = CallAsync(seconds: 2, () => store.PutAsync("hurried", "").AsTaskInPlace());
        Task patient = CallAsync(seconds: 4, () => store.PutAsync("patient", "").AsTaskInPlace());
        Task release = CallAsync(seconds: 2, () => store.DeleteAsync("first").AsTaskInPlace());
        world.Cluster.RunUntil(() => first.IsCompletedSuccessfully && patient.IsCompletedSuccessfully && release.IsCompletedSuccessfully);
        world.Cluster.RunUntil(() => store.WriteQueues.MeasureApplyLag() == TimeSpan.Zero);
        Task afterward = CallAsync(seconds: 2, () => store.PutAsync("afterward", "").AsTaskInPlace());
        world.Cluster.RunUntil(() => afterward.IsCompletedSuccessfully);

        Assert.True(hurried.Exception?.InnerException is RaftKvException { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied });
        Assert.Equal(["afterward", "patient"], world.Run(store.RangeAsync(KeyRange.All)).Items.Select(static pair => pair.KeyText));

        // As the server does for each call.
        async Task CallAsync(int seconds, Func<Task> write)
        {
            if (RemoteCallerDeadline.IsNeeded(store.WriteQueues))
                new RemoteCallerDeadline(DateTime.UnixEpoch.AddSeconds(seconds), serverTime).ApplyToCurrentCall();
            await write().InPlace();
        }
    }

    [Fact]
    public void A_lock_is_released_after_the_writes_that_its_holder_has_started()
    {
        (StoreWorld world, KeyValueStore store) = Start(new KeyValueStoreOptions());
        LockHandle handle = world.Run(store.Locks.AcquireAsync("lock"));
        Task[] calls = StartWrites(store, "put", static _ => CancellationToken.None);
        world.Complete(handle.DisposeAsync());
        world.Cluster.RunUntil(() => calls.All(static call => call.IsCompletedSuccessfully));

        Assert.Equal(store.Status.Revision - 1, world.Run(store.RangeAsync(KeyRange.All)).Items.Max(static pair => pair.ModRevision));
    }

    [Fact]
    public void Enqueues_that_hang_in_a_decorator_block_no_other_writer()
    {
        (StoreWorld world, KeyValueStore store) = Start(new KeyValueStoreOptions());
        InterposedMember hung = new(store) { Before = static _ => new TaskCompletionSource().Task };
        Task[] calls = [.. Enumerable.Range(0, Calls).Select(_ => hung.Queues.EnqueueAsync("work", new byte[ValueBytes]).AsTaskInPlace())];

        world.Run(store.PutAsync("key", "value"));
        Assert.DoesNotContain(calls, static call => call.IsCompleted);
    }

    [Fact]
    public void Waiters_fail_when_their_member_stops()
    {
        (StoreWorld world, KeyValueStore store) = Start(new KeyValueStoreOptions());
        Task[] calls = StartWrites(store, "put", static _ => CancellationToken.None);
        world.Cluster.Leader!.Kill();
        world.Cluster.RunUntil(() => calls.All(static call => call.IsCompleted), microsMax: 1_000_000);

        Assert.True(calls[^1].Exception?.InnerException is RaftKvException { Error: RaftKvError.Stopped, Outcome: WriteOutcome.NotApplied });
    }

    [Fact]
    public async Task Disposing_a_store_first_sends_its_waiting_writes()
    {
        using TemporaryFolder directory = new();
        TimeSpan ample = TimeSpan.FromMinutes(2);
        KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = directory.Path, RequestTimeout = ample, StopTimeout = ample });
        await store.PutAsync("first", "");
        await store.Leases.GrantAsync(ample);
        await store.PutAsync("in a session", "");
        Task[] calls = StartWrites(store, "put", static _ => CancellationToken.None);
        await store.DisposeAsync();

        Assert.Null(await Record.ExceptionAsync(() => Task.WhenAll(calls)));
    }

    private static (StoreWorld World, KeyValueStore Store) Start(KeyValueStoreOptions options)
    {
        StoreWorld world = new(seed: 1, options: options, members: 1, format: MachineFormat.Newest);
        KeyValueStore store = world.Store(world.Cluster.Leader!);
        world.Run(store.DeleteAsync("nothing"));
        return (world, store);
    }

    // All calls use one buffer.
    private static Task[] StartWrites(KeyValueStore store, string kind, Func<int, CancellationToken> getToken)
    {
        byte[] value = new byte[ValueBytes];
        return [.. Enumerable.Range(0, Calls).Select(Task (number) =>
        {
            value.AsSpan().Fill((byte)number);
            byte[] key = [(byte)'k', (byte)number];
            CancellationToken token = getToken(number);
            return kind switch
            {
                "put" => store.PutAsync(key, value, null, token).AsTaskInPlace(),
                "expiring put" => store.PutAsync(key, value, new PutOptions { TimeToLive = TimeSpan.FromHours(1) }, token).AsTaskInPlace(),
                "transaction" => store.TransactAsync(Transaction.Always(Operation.Put(key, value)), token).AsTaskInPlace(),
                _ => store.Queues.EnqueueAsync("work", value, cancellationToken: token).AsTaskInPlace(),
            };
        })];
    }

    private static int[] ReadNumbers(StoreWorld world, KeyValueStore store) =>
        [.. world.Run(store.RangeAsync(KeyRange.All)).Items.Select(static pair => (int)pair.Value.Span[^1])];
}
