using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;

namespace RaftKv.Load.Databases;

/// <summary>An embedded member with default options, used through the public API.</summary>
internal sealed class RaftKvBackend(KeyValueStore store) : IDataBackend
{
    private const int Producers = 64;

    public bool IsLeader => store.Status.Leader == store.Status.NodeId;

    public static async Task<RaftKvBackend> StartAsync(int process, string peers, string directory, Deliveries deliveries)
    {
        SlowFlushes.ApplyToThisProcess();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(deliveries);
        RaftKvBuilder raftKv = builder.AddRaftKv(options =>
            (options.Peers, options.Listen, options.DataDirectory) = (peers, peers.Split(',')[process], Path.Combine(directory, $"member{process}")));
        foreach ((string name, int handlers) in Deliveries.QueuesOf(process))
            raftKv.AddQueueHandler<WorkItem, Handler>(name, WorkJson.Default.WorkItem, new QueueHandlerOptions { ConcurrencyMax = handlers });
        IHost host = builder.Build();
        await host.StartAsync();
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        while (!store.Status.IsReady)
            await Task.Delay(50, timeout.Token);
        return new RaftKvBackend(store);
    }

    public async Task EnqueueAsync(string queue) => await store.Queues.EnqueueAsync(queue, WorkItem.Create(), WorkJson.Default.WorkItem);

    public Task FillAsync(string queue, int count) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = Producers }, (_, _) => new ValueTask(EnqueueAsync(queue)));

    public Task UpdateAsync() => store.UpdateAsync("updated", WorkJson.Default.Int64, static old => old + 1).AsTask();

    public Task AddAsync() => store.Counters.AddAsync("counter").AsTask();

    public async Task LockAsync(int number) => await (await store.Locks.AcquireAsync($"locks/{number}")).DisposeAsync();

    private sealed class Handler(Deliveries deliveries) : IQueueHandler<WorkItem>
    {
        public Task HandleAsync(QueueDelivery<WorkItem> delivery, CancellationToken cancellationToken) => deliveries.HandleAsync(delivery.Value);
    }
}
