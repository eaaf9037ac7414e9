using System.Threading.Channels;
using RaftKv.Coordination;
using RaftKv.Objects;
using static RaftKv.Load.Breadth.Bench;
using static RaftKv.Load.Breadth.KeyRows;
using static RaftKv.Load.Breadth.Row;
using RaftKv.Transactions;

namespace RaftKv.Load.Breadth;

/// <summary>The rows of locks, elections, counters, queues, the service registry and replicated objects.</summary>
internal static class CoordinationRows
{
    public const string Queue = "mails";

    // Long enough that no renewal falls into a measurement.
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly LockOptions Exclusive = new() { TimeToLive = Hour };
    private static readonly LockOptions Shared = new() { TimeToLive = Hour, Shared = true };

    public static Row[] All { get; } =
    [
        new("lock", "a free lock beside N held ones", 100, Both, async b =>
        {
            await HoldLocksAsync(b);
            return new(async () => await (await b.Store.Locks.AcquireAsync("lock", Exclusive)).DisposeAsync());
        }),
        new("lock-turn", "a turn at a lock with N waiters", 10, Both, b =>
            TurnsAsync(b, holders: 1, waiters: b.N, async () => await b.Store.Locks.AcquireAsync("lock", Exclusive, b.Stop))),
        Readers("lock-shared", "a shared lock with N other holders", async b =>
            await (await b.Store.Locks.AcquireAsync("lock", Shared)).DisposeAsync()),
        Readers("lock-try", "a vain try of a lock with N shared holders", b => b.Store.Locks.TryAcquireAsync("lock", Exclusive).AsTask()),
        new("semaphore", "a turn at a full semaphore with N slots", 30, Both, b => TurnsAsync(b, holders: b.N, waiters: 10, async () =>
            await b.Store.Semaphores.AcquireAsync("slots", b.N, Exclusive, b.Stop))) { Limit = Limit.TimesBytes(5, "lock-turn", 10) },
        new("partition", "a restart of one of N partitions", 100, Both, async b =>
        {
            Channel<PartitionOwnership> started = Channel.CreateUnbounded<PartitionOwnership>();
            b.Keep(b.Store.Partitions.RunAsync("parts", b.N, RunAsync, Exclusive, b.Stop));
            PartitionOwnership last = await started.Reader.ReadAsync();
            await RepeatAsync(b.N - 1, _ => started.Reader.ReadAsync().AsTask());
            return new(async () =>
            {
                await b.Store.DeleteAsync(KeyRange.Single(last.WaitEntry.Key));
                last = await started.Reader.ReadAsync();
            });

            Task RunAsync(PartitionOwnership partition, CancellationToken lost)
            {
                started.Writer.TryWrite(partition);
                return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lost);
            }
        }),
        new("barrier", "a barrier of N participants", 10, Both, b => Ready(() =>
            Task.WhenAll(Enumerable.Range(0, b.N).Select(_ => b.Store.Barriers.SignalAndWaitAsync("barrier", b.N).AsTask())))) { IsLinear = true },
        new("election", "proclaiming and reading the leader of N candidates", 10, Both, async b =>
        {
            TaskCompletionSource<Leadership> elected = new();
            for (int number = 0; number < b.N; number++)
                b.Keep(CampaignAsync(b, elected));
            Leadership leadership = await elected.Task;
            return new(async () =>
            {
                await leadership.ProclaimAsync(Value);
                await b.Store.Elections.GetLeaderAsync("leader");
            });
        }),
        new("counter", "N concurrent additions to a counter", 10, Both, b => Ready(() =>
            Task.WhenAll(Enumerable.Range(0, b.N).Select(_ => b.Store.Counters.AddAsync("counter").AsTask())))) { IsLinear = true },
        new("counter-expiring", "a new counter with a time to live among N", 100, Both, async b =>
        {
            await RepeatAsync(b.N, number => b.Store.Counters.AddAsync(Key(number), 1, Hour).AsTask());
            int created = b.N;
            return new(() => b.Store.Counters.AddAsync(Key(created++), 1, Hour).AsTask());
        }),

        Backlog("queue-turn", "enqueuing, taking and completing with N ready items", TimeSpan.Zero, TakeOneAsync),
        Backlog("queue-delayed", "enqueuing, taking and completing with N scheduled items", Hour, TakeOneAsync),
        new("queue-groups", "enqueuing, taking and completing with N groups", 1000, Both, async b =>
        {
            await b.WriteAsync(b.N, number => b.Member.Queues.PrepareEnqueueAsync(Queue, Value, group: Key(number, "group-")));
            int next = 0;
            return new(() => TakeInGroupAsync(b, Key(next++ % b.N, "group-")));
        }),
        new("queue-blocked", "a turn of a group beside N items of a busy one", 1000, Both, async b =>
        {
            await b.WriteAsync(b.N, _ => b.Member.Queues.PrepareEnqueueAsync(Queue, Value, group: "busy"));
            b.Keep((await b.Store.Queues.TakeAsync(Queue))!);
            return new(() => TakeInGroupAsync(b, "free"));
        }),
        Backlog("queue-cancel", "scheduling and canceling with N scheduled items", Hour, async b =>
            await b.Store.Queues.CancelAsync(Queue, await b.Store.Queues.ScheduleAsync(Queue, Value, Hour))),
        Backlog("queue-status", "the status of a queue with N scheduled items", Hour, b => b.Store.Queues.GetStatusAsync(Queue).AsTask()),
        Backlog("queue-page", "a page of N scheduled items", Hour, b => b.Store.Queues.ListItemsAsync(Queue, QueueItemState.Delayed).AsTask()),

        new("registry-join", "an instance joins an observed registry of N", 200, Both, async b =>
        {
            await RegisterAsync(b);
            IAsyncEnumerator<IReadOnlyList<ServiceInstance>> lists = b.Keep(b.Store.Services.ObserveAsync("service").GetAsyncEnumerator());
            ServiceRegistration? joined = null;
            return new(
                async () =>
                {
                    joined = await b.Store.Services.RegisterAsync("service", Value, Exclusive);
                    await UntilAsync(b.N + 1);
                },
                async () =>
                {
                    await (joined?.DisposeAsync() ?? default);
                    await UntilAsync(b.N);
                });

            async Task UntilAsync(int count)
            {
                while (await lists.MoveNextAsync() && lists.Current.Count != count)
                    continue;
            }
        }) { Limit = Limit.BytesEach(80, 2000) },
        new("registry-list", "listing N instances", 100, Both, async b =>
        {
            await RegisterAsync(b);
            return new(() => b.Store.Services.ListAsync("service").AsTask());
        }) { IsLinear = true },

        Stocked("object-command", "a command to an object with N entries", stock => stock.ExecuteAsync(new Restock(1)).AsTask()),
        Stocked("object-query", "a query of an object with N entries", stock => stock.QueryAsync(static state => state.Counts.Count).AsTask()),
        Stocked("object-snapshot", "a snapshot of an object with N entries", async stock =>
        {
            await stock.ExecuteAsync(new Restock(1));
            await stock.SnapshotAsync();
        }) with { IsLinear = true },
    ];

    public static async Task HoldLocksAsync(Bench b)
    {
        await RepeatAsync(b.N, number => b.Store.Locks.AcquireAsync(Key(number, "locks/"), Exclusive).AsTask());
        // Each holder soon begins to watch its key, which is no cost of a later call.
        await SettleAsync(TimeSpan.FromSeconds(1));
    }

    public static Task EnqueueAsync(Bench b, TimeSpan delay) =>
        b.WriteAsync(b.N, _ => b.Member.Queues.PrepareEnqueueAsync(Queue, Device.SampleJson, delay));

    public static async Task<ReplicatedObject<Stock>> OpenStockAsync(Bench b)
    {
        ReplicatedObject<Stock> stock = b.Member.OpenObject<Stock, Documents>("stock");
        b.Stop.Register(stock.Dispose);
        await stock.ExecuteAsync(new Restock(b.N));
        await stock.SnapshotAsync();
        return stock;
    }

    // A turn releases the oldest hold, lets the next waiter in, and adds a waiter.
    private static async Task<Call> TurnsAsync(Bench b, int holders, int waiters, Func<Task<Hold>> acquire)
    {
        Channel<Hold> acquired = Channel.CreateUnbounded<Hold>();
        Queue<Hold> held = [];
        for (int number = 0; number < holders; number++)
            held.Enqueue(await acquire());
        for (int number = 0; number < waiters; number++)
            b.Keep(WaitAsync());
        return new(async () =>
        {
            await held.Dequeue().DisposeAsync();
            held.Enqueue(await acquired.Reader.ReadAsync());
            b.Keep(WaitAsync());
        });

        async Task WaitAsync() => acquired.Writer.TryWrite(await acquire());
    }

    private static async Task CampaignAsync(Bench b, TaskCompletionSource<Leadership> elected)
    {
        await foreach (Leadership leadership in b.Store.Elections.LeadAsync("leader", Value, Exclusive, b.Stop))
        {
            elected.TrySetResult(leadership);
            await Task.Delay(Timeout.Infinite, b.Stop);
        }
    }

    private static Row Readers(string name, string what, Func<Bench, Task> call) => new(name, what, 30, Both, async b =>
    {
        await RepeatAsync(b.N, _ => b.Store.Locks.AcquireAsync("lock", Shared).AsTask());
        return new(() => call(b));
    });

    private static Row Backlog(string name, string what, TimeSpan delay, Func<Bench, Task> call) => new(name, what, 1000, Both, async b =>
    {
        await EnqueueAsync(b, delay);
        return new(() => call(b));
    });

    private static async Task TakeOneAsync(Bench b)
    {
        await b.Store.Queues.EnqueueAsync(Queue, Value);
        await (await b.Store.Queues.TakeAsync(Queue))!.CompleteAsync();
    }

    private static async Task TakeInGroupAsync(Bench b, string group)
    {
        await b.Store.TransactAsync(Transaction.Always(await b.Store.Queues.PrepareEnqueueAsync(Queue, Value, group)));
        await (await b.Store.Queues.TakeAsync(Queue))!.CompleteAsync();
    }

    private static Task RegisterAsync(Bench b) => RepeatAsync(b.N, _ => b.Member.Services.RegisterAsync("service", Value, Exclusive).AsTask());

    private static Row Stocked(string name, string what, Func<ReplicatedObject<Stock>, Task> call) => new(name, what, 1000, MemberOnly, async b =>
    {
        ReplicatedObject<Stock> stock = await OpenStockAsync(b);
        return new(() => call(stock));
    });
}
