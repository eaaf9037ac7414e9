using System.Net;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Load.Databases;

/// <summary>An embedded member with default options, used through the public API.</summary>
internal sealed class RaftKvBackend(KeyValueStore store, IDistributedCache cache) : IDataBackend
{
    /// <summary>The setting for a member without queue handlers, whose watches would add to the cost of other work.</summary>
    public const string NoHandlers = "--Handlers=false";

    public const int ValueBytes = 256;

    private const int Producers = 64;
    private const int FillAttemptsMax = 10;
    private const int KeyCount = 100_000;

    private static readonly PutOptions Expiring = new() { TimeToLive = TimeSpan.FromHours(1) };

    private readonly byte[][] _keys = [.. Enumerable.Range(0, KeyCount).Select(static number => Encoding.ASCII.GetBytes($"/load/{number:D10}"))];
    private readonly string[] _counters = [.. Enumerable.Range(0, 10_000).Select(static number => $"counters/{number}")];
    private readonly byte[] _noise = RandomNumberGenerator.GetBytes(1 << 20);
    private readonly PassThroughStore _decorated = new(store);

    public bool IsLeader => store.Status.Leader == store.Status.NodeId;

    public KeyValueStore Store => store;

    /// <summary>The setting for fixed members instead of <c>Peers</c>. With links, the members reach each other through relays.</summary>
    public static string MembersSetting(string peers, DelayedLinks? links) => "--RaftKv:Members=" + string.Join(
        ',', peers.Split(',').Select(IPEndPoint.Parse).Select((address, number) => $"{number + 1}={links?.RelayTo(address.Port) ?? address}"));

    public static async Task<RaftKvBackend> StartAsync(int process, string peers, string directory, Deliveries deliveries, string[] settings)
    {
        SlowFlushes.ApplyToThisProcess();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine(settings);
        builder.Services.AddSingleton(deliveries);
        RaftKvBuilder raftKv = builder.AddRaftKv(options =>
        {
            options.Listen = peers.Split(',')[process];
            options.DataDirectory = Path.Combine(directory, $"member{process}");
            if (builder.Configuration["RaftKv:Members"] is null)
                options.Peers = peers;
            else
                options.NodeId = process + 1;
        });
        foreach ((string name, int handlers) in settings.Contains(NoHandlers) ? [] : Deliveries.QueuesOf(process))
            raftKv.AddQueueHandler<WorkItem, Handler>(name, WorkJson.Default.WorkItem, new QueueHandlerOptions { ConcurrencyMax = handlers });
        raftKv.AddDistributedCache();
        IHost host = builder.Build();
        await host.StartAsync();
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        while (!store.Status.IsReady)
            await Task.Delay(50, timeout.Token);
        return new RaftKvBackend(store, host.Services.GetRequiredService<IDistributedCache>());
    }

    public async Task EnqueueAsync(string queue) => await store.Queues.EnqueueAsync(queue, WorkItem.Create(), WorkJson.Default.WorkItem);

    public Task FillAsync(string queue, int count) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = Producers }, (_, _) => new ValueTask(EnqueueAsync(queue)));

    // Release 0.11 has another signature of EnqueueAsync with a group.
    public Task FillGroupsAsync(int count) => Parallel.ForAsync(
        0, count, new ParallelOptions { MaxDegreeOfParallelism = Producers },
        async (number, token) => await store.TransactAsync(Transaction.Always(await store.Queues.PrepareEnqueueAsync(
            Deliveries.GroupedQueue, WorkItem.Create(), WorkJson.Default.WorkItem, $"{number % Deliveries.Groups}", token)), token));

    public Task UpdateAsync() => store.UpdateAsync("updated", WorkJson.Default.Int64, static old => old + 1).AsTask();

    public Task AddAsync() => store.Counters.AddAsync("counter").AsTask();

    public async Task LockAsync(int number) => await (await store.Locks.AcquireAsync($"locks/{number}")).DisposeAsync();

    public Task AddToAnyAsync() => store.Counters.AddAsync(_counters[Random.Shared.Next(_counters.Length)]).AsTask();

    public Task GetAsync() => store.GetAsync(AnyKey()).AsTask();

    public Task PutAsync() => store.PutAsync(AnyKey(), AnyValue()).AsTask();

    public async Task GetAsync(int number) => await store.GetAsync(_keys[number]);

    public async Task PutAsync(int number) => await store.PutAsync(_keys[number], AnyValue());

    public async Task AwaitGetAsync() => await store.GetAsync(AnyKey());

    public async Task AwaitPutAsync() => await store.PutAsync(AnyKey(), AnyValue());

    public async Task LockDecoratedAsync(int number) => await (await _decorated.Locks.AcquireAsync($"locks/{number}")).DisposeAsync();

    public async Task SetAndGetCachedAsync(int number)
    {
        await cache.SetAsync($"{number}", AnyValue().ToArray());
        await cache.GetAsync($"{number}");
    }

    public Task PutExpiringAsync() => store.PutAsync(AnyKey(), AnyValue(), Expiring).AsTask();

    public Task PutManyAsync(int count, int callers) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = callers }, (_, _) => PutWithRetriesAsync());

    // A disk can stall for longer than the timeout under a fill. A random put may be applied twice.
    private async ValueTask PutWithRetriesAsync()
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                await PutAsync();
                return;
            }
            catch (RaftKvException failure)
                when (failure.Error is RaftKvError.Busy or RaftKvError.Timeout or RaftKvError.NoLeader && attempt < FillAttemptsMax)
            {
                continue;
            }
        }
    }

    private ReadOnlyMemory<byte> AnyKey() => _keys[Random.Shared.Next(KeyCount)];

    private ReadOnlyMemory<byte> AnyValue() => _noise.AsMemory(Random.Shared.Next(_noise.Length - ValueBytes), ValueBytes);

    private sealed class Handler(Deliveries deliveries) : IQueueHandler<WorkItem>
    {
        public async Task HandleAsync(QueueDelivery<WorkItem> delivery, CancellationToken cancellationToken)
        {
            await deliveries.HandleAsync(delivery.Value);
            if (deliveries.Work == HandlerWork.Write)
                delivery.CommitOnCompletion(Transaction.Always(Operation.Put("result", delivery.Id)));
        }
    }
}
