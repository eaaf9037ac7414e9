using System.Globalization;
using System.Threading.Channels;
using Medallion.Threading;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Primitives;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Testing;
using static RaftKv.Load.Breadth.Bench;
using static RaftKv.Load.Breadth.KeyRows;
using static RaftKv.Load.Breadth.Row;

namespace RaftKv.Load.Breadth;

/// <summary>The rows of the integrations with a host, and of the test kit.</summary>
internal static class HostingRows
{
    private static readonly DistributedCacheEntryOptions Absolute = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromMinutes(20) };
    private static readonly DistributedCacheEntryOptions Sliding = new() { SlidingExpiration = TimeSpan.FromMinutes(20) };

    public static Row[] All { get; } =
    [
        Cached("cache-get", "a read among N absolute entries", Absolute, static cache => cache.GetAsync(Key(7))),
        Cached("cache-sliding", "a read among N sliding entries", Sliding, static cache => cache.GetAsync(Key(7)))
            with { Limit = Limit.TimesBytes(1.5, "cache-get", 1000) },
        Cached("cache-set", "a write among N absolute entries", Absolute, static cache => cache.SetAsync(Key(7), Value, Absolute)),
        Cached("cache-session", "a write among N sliding entries", Sliding, static cache => cache.SetAsync(Key(7), Value, Sliding)),
        new("cache-refresh", "refreshing a sliding entry of N bytes", 10_000, Both, async b =>
        {
            IDistributedCache cache = await ServiceAsync<IDistributedCache>(b, static (raftKv, _) => raftKv.AddDistributedCache());
            await cache.SetAsync("session", JsonOrders.Next(new Random(1), b.N), Sliding);
            return new(() => cache.RefreshAsync("session"));
        }) { IsLinear = true },
        new("cache-hybrid", "removing and filling one of N hybrid entries", 100, Both, async b =>
        {
            HybridCache cache = await ServiceAsync<HybridCache>(b, static (raftKv, _) => raftKv.AddDistributedCache().AddHybridCache());
            await RepeatAsync(b.N, number => cache.SetAsync(Key(number), "value").AsTask());
            return new(async () =>
            {
                await cache.RemoveAsync(Key(7));
                await cache.GetOrCreateAsync(Key(7), static _ => ValueTask.FromResult("value"));
            });
        }),
        new("setting", "one of N live settings changes", 1000, Both, async b =>
        {
            await b.FillAsync("settings/Shop/");
            IConfiguration configuration = await ServiceAsync<IConfiguration>(
                b, static (raftKv, host) => raftKv.AddLiveConfiguration(host.Configuration));
            Channel<bool> changes = Channel.CreateUnbounded<bool>();
            b.Stop.Register(ChangeToken.OnChange(configuration.GetReloadToken, () => changes.Writer.TryWrite(true)).Dispose);
            int version = 0;
            return new(async () =>
            {
                string value = (++version).ToString(CultureInfo.InvariantCulture);
                await b.Store.PutAsync("settings/Shop/Title", value);
                while (configuration["Shop:Title"] != value)
                    await changes.Reader.ReadAsync();
            });
        }) { Limit = Limit.BytesEach(400, 10_000) },
        new("lock-provider", "a provider's lock beside N held ones", 100, Both, async b =>
        {
            IDistributedLockProvider locks = await ServiceAsync<IDistributedLockProvider>(b, static (raftKv, _) => raftKv.AddDistributedLocks());
            await CoordinationRows.HoldLocksAsync(b);
            return new(async () => await (await locks.AcquireLockAsync("lock")).DisposeAsync());
        }),
        new("protection", "protecting a value beside N keys", 1000, Both, async b =>
        {
            await b.FillAsync();
            IDataProtector protector = (await ServiceAsync<IDataProtectionProvider>(
                b, static (_, host) => host.Services.AddDataProtection().PersistKeysToRaftKv())).CreateProtector("cookies");
            return new(() => Task.FromResult(protector.Protect(Value)));
        }),
        new("handler", "an item reaches its handler beside N scheduled ones", 1000, Both, async b =>
        {
            await CoordinationRows.EnqueueAsync(b, TimeSpan.FromHours(1));
            Channel<Device> handled = Channel.CreateUnbounded<Device>();
            await StartHandlerAsync(b, handled);
            return new(async () =>
            {
                await b.Store.Queues.EnqueueAsync(CoordinationRows.Queue, Device.SampleJson);
                await handled.Reader.ReadAsync();
            });
        }),
        new("handler-start", "a handler starts beside N scheduled items", 20_000, MemberOnly, async b =>
        {
            await CoordinationRows.EnqueueAsync(b, TimeSpan.FromHours(1));
            Channel<Device> handled = Channel.CreateUnbounded<Device>();
            IHost? host = null;
            return new(
                async () =>
                {
                    host = await StartHandlerAsync(b, handled);
                    await handled.Reader.ReadAsync();
                    // What it still reads after its first item counts too.
                    await SettleAsync(TimeSpan.FromMilliseconds(200));
                },
                async () =>
                {
                    await (host?.StopAsync() ?? Task.CompletedTask);
                    await b.Store.Queues.EnqueueAsync(CoordinationRows.Queue, Device.SampleJson);
                });
        }) { IsLinear = true, Limit = Limit.Megabytes(300) },
        Filled("health", "the health checks beside N keys", b => b.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync())
            with { Routes = MemberOnly },
        new("memory-cluster", "disposing a MemoryCluster of three with N keys", 10, MemberOnly, b =>
        {
            MemoryCluster cluster = null!;
            return Ready(() => cluster.DisposeAsync().AsTask(), async () =>
            {
                cluster = await MemoryCluster.StartAsync();
                await RepeatAsync(b.N, number => cluster.Members[0].PutAsync(Key(number), Value).AsTask());
            });
        }) { Limit = new(0.3, "s", static cost => cost.Seconds) },
    ];

    /// <summary>Starts N jobs that are not due.</summary>
    public static async Task StartJobsAsync(Bench b)
    {
        await b.StartHostAsync((raftKv, _) =>
        {
            for (int number = 0; number < b.N; number++)
                raftKv.AddJob<Job>(Key(number, "job-"), TimeSpan.FromDays(1));
        });
        await SettleAsync(TimeSpan.FromMilliseconds(200));
    }

    /// <summary>Starts a set of N idle partitions.</summary>
    public static async Task StartPartitionsAsync(Bench b)
    {
        await b.StartHostAsync((raftKv, _) => raftKv.AddPartitions<Poller>("poller", b.N, new() { TimeToLive = TimeSpan.FromHours(1) }));
        await SettleAsync(TimeSpan.FromMilliseconds(200));
    }

    private static async Task<T> ServiceAsync<T>(Bench b, Action<RaftKvBuilder, HostApplicationBuilder> configure)
        where T : notnull => (await b.StartHostAsync(configure)).Services.GetRequiredService<T>();

    private static Row Cached(string name, string what, DistributedCacheEntryOptions options, Func<IDistributedCache, Task> call) =>
        new(name, what, 100, Both, async b =>
        {
            IDistributedCache cache = await ServiceAsync<IDistributedCache>(b, static (raftKv, _) => raftKv.AddDistributedCache());
            await RepeatAsync(b.N, number => cache.SetAsync(Key(number), Value, options));
            return new(() => call(cache));
        });

    private static Task<IHost> StartHandlerAsync(Bench b, Channel<Device> handled) => b.StartHostAsync((raftKv, host) =>
    {
        host.Services.AddSingleton(handled);
        raftKv.AddQueueHandler<Device, Handler>(CoordinationRows.Queue, Documents.Default.Device);
    });

    internal sealed class Handler(Channel<Device> handled) : IQueueHandler<Device>
    {
        public Task HandleAsync(QueueDelivery<Device> delivery, CancellationToken cancellationToken) =>
            handled.Writer.WriteAsync(delivery.Value, cancellationToken).AsTask();
    }

    internal sealed class Poller : IPartitionWorker
    {
        public Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken) =>
            Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken);
    }

    internal sealed class Job : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
