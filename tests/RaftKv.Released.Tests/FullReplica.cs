using System.Net;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Objects;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Released.Tests;

/// <summary>A replica that uses the features together, through the released API only, so that it runs with a release's libraries too.</summary>
internal sealed partial class FullReplica(IHost host)
{
    public const string Secret = "a secret that is long enough";

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly LockOptions Held = new() { TimeToLive = Hour };

    private readonly KeyValueStore _store = host.Services.GetRequiredService<KeyValueStore>();
    private readonly ReplicatedObject<ShopReplica.Shop> _shop = host.Services.GetRequiredService<ReplicatedObject<ShopReplica.Shop>>();
    private readonly IDistributedCache _cache = host.Services.GetRequiredService<IDistributedCache>();

    /// <returns>A function that takes a word such as <c>order</c>, <c>count</c> or <c>stop</c>, and returns the result.</returns>
    public static async Task<Func<string, Task<string>>> StartAsync(string directory, int member, IPEndPoint[] addresses)
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.AddRaftKv(options =>
            {
                options.DataDirectory = Path.Combine(directory, $"{member}");
                (options.Listen, options.Peers) = ($"{addresses[member]}", string.Join<IPEndPoint>(',', addresses));
                (options.RequestTimeout, options.LogSegmentBytes, options.StoreBytesMax) = (TimeSpan.FromMinutes(1), 1 << 20, 64 << 20);
                options.SharedSecret = Secret;
                options.Backup = new BackupOptions { Folder = Path.Combine(directory, "backups"), Interval = TimeSpan.FromSeconds(1) };
            })
            .AddDistributedCache()
            .AddObject<ShopReplica.Shop, ShopReplica.Json1>("shop")
            .AddQueueHandler<long, Worker>("orders", OrderJson.Default.Int64)
            .AddJob<Worker>("report", TimeSpan.FromSeconds(1));
        IHost host = builder.Build();
        await host.StartAsync();
        return new FullReplica(host).RunAsync;
    }

    /// <summary>Counts the orders in each feature that keeps them.</summary>
    public static async Task<string> CountAsync(KeyValueStore store, ReplicatedObject<ShopReplica.Shop> shop) =>
        $"{await shop.QueryAsync(static state => state.Sold)}{shop.Warning} sold, {(await store.GetAsync("locked"))?.Value.Length} locked, "
        + $"{(await store.GetAsync("optimistic"))?.Value.Length} optimistic, {await store.CountAsync(KeyRange.Prefix("token/"))} tokens, "
        + $"{(await store.GetAsync("handled"))?.Version} handled";

    private async Task<string> RunAsync(string word) => word switch
    {
        "order" => await OrderAsync(),
        "meet" => await MeetAsync(),
        "count" => await CountAsync(_store, _shop),
        "ready" => $"{_store.Status.IsReady}",
        "reports" => $"{(await _store.GetAsync("reported"))?.Version}",
        "flash" => $"{await _store.CountAsync(KeyRange.Single("flash"))}",
        "activate" => await ActivateAsync(),
        "erase" => await _store.EraseAsync() is { IsComplete: false } status ? $"{status}" : "complete",
        _ => await StopAsync(),
    };

    private async Task<string> OrderAsync()
    {
        long order = await _store.Counters.AddAsync("number");
        await _shop.ExecuteAsync(new ShopReplica.Sell(1));
        await using (await _store.Semaphores.AcquireAsync("slots", 2, Held))
        await using (LockHandle held = await _store.Locks.AcquireAsync("lock", Held))
            await held.TransactAsync(Transaction.Always(Operation.Put("locked", (await _store.GetAsync("locked"))?.ValueText + "+")));
        await foreach (Leadership _ in _store.Elections.LeadAsync("dispatcher", default, Held))
        {
            await _store.Queues.EnqueueAsync("orders", order, OrderJson.Default.Int64);
            break;
        }
        await _store.TransactAsync(async transaction => transaction.Put("optimistic", await transaction.GetAsync("optimistic") + "+"));
        await _store.PutAsync("flash", "", new PutOptions { TimeToLive = TimeSpan.FromSeconds(2) });
        long revision = (await _store.PutAsync($"token/{order}", "", new PutOptions { TimeToLive = Hour })).Revision;
        WatchBatch seen = await _store.WatchAsync(KeyRange.Prefix("token/"), new WatchOptions { FromRevision = revision }).FirstAsync();
        await _cache.SetStringAsync($"{order}", seen.Events[0].Current!.KeyText, new DistributedCacheEntryOptions { SlidingExpiration = Hour });
        return (await _cache.GetStringAsync($"{order}"))!;
    }

    // Returns how many instances are registered while all three replicas are between the barriers.
    private async Task<string> MeetAsync()
    {
        await using ServiceRegistration registration = await _store.Services.RegisterAsync("shops", default, Held);
        await _store.Barriers.SignalAndWaitAsync("registered", 3, Held);
        int instances = (await _store.Services.ListAsync("shops")).Count;
        await _store.Barriers.SignalAndWaitAsync("listed", 3, Held);
        return $"{instances}";
    }

    private async Task<string> ActivateAsync()
    {
        await _store.Members.ActivateFormatAsync();
        return "";
    }

    private async Task<string> StopAsync()
    {
        await host.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
        return "";
    }

    internal sealed class Worker : IQueueHandler<long>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<long> delivery, CancellationToken cancellationToken)
        {
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put("handled", "")));
            return Task.CompletedTask;
        }

        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            run.CommitOnCompletion(Transaction.Always(Operation.Put("reported", "")));
            return Task.CompletedTask;
        }
    }

    [JsonSerializable(typeof(long))]
    internal sealed partial class OrderJson : JsonSerializerContext;
}
