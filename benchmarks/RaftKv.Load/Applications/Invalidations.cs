using System.Diagnostics;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;

namespace RaftKv.Load.Applications;

/// <summary>How long after a removal from one replica's cache both other replicas have evicted their copy, beside a put on the same member.</summary>
internal sealed class Invalidations : IMeasurement
{
    private static readonly HybridCacheEntryOptions ReadOnly = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(30);

    public string Name => "invalidations";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        List<Replica> replicas = [.. cluster.Stores.Select(store => new Replica(store))];
        try
        {
            await MeasureAsync(replicas[0], replicas, options.WarmUpSeconds, options.Size);
            List<Figure> figures = [];
            foreach (bool leads in (bool[])[true, false])
            {
                Replica sender = replicas.First(replica => replica.Store == cluster.Leader == leads);
                (double removal, double put) = await MeasureAsync(sender, replicas, options.SecondsOr(5), options.Size);
                string what = $"an invalidation from {(leads ? "the leader" : "a follower")} reaches both others; a put: p50";
                figures.Add(Figure.Against(what, removal, put, "ms", "at most 2 x", removal <= 2 * put));
            }
            return figures;
        }
        finally
        {
            replicas.ForEach(replica => replica.Dispose());
        }
    }

    // Puts and removals alternate, so that both see the same disk.
    private static async Task<(double Removal, double Put)> MeasureAsync(Replica sender, List<Replica> replicas, int seconds, int size)
    {
        (List<long> removals, List<long> puts, byte[] value) = ([], [], new byte[size]);
        Replica[] receivers = [.. replicas.Where(replica => replica != sender)];
        for (long begin = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(begin).TotalSeconds < seconds;)
        {
            long start = Stopwatch.GetTimestamp();
            await sender.Store.PutAsync("key"u8.ToArray(), value);
            puts.Add(Stopwatch.GetTimestamp() - start);
            foreach (Replica receiver in receivers)
                await receiver.Cache.GetOrCreateAsync("key", _ => ValueTask.FromResult("old"));

            start = Stopwatch.GetTimestamp();
            await sender.Cache.RemoveAsync("key");
            foreach (Replica receiver in receivers)
            {
                while (await receiver.Cache.GetOrCreateAsync<string?>("key", _ => default, ReadOnly) is not null)
                {
                    if (Stopwatch.GetElapsedTime(start) > WaitLimit)
                        throw new TimeoutException($"A replica still has its copy {WaitLimit} after the removal.");
                    await Task.Yield();
                }
            }
            removals.Add(Stopwatch.GetTimestamp() - start);
        }
        return (Median(removals), Median(puts));

        double Median(List<long> ticks) => new Sample([.. ticks.Order()], seconds).Millis(0.5);
    }

    private sealed class Replica : IDisposable
    {
        private readonly ServiceProvider _services;

        public Replica(KeyValueStore store)
        {
            RaftKvBuilder builder = new(new ServiceCollection().AddSingleton<IKeyValueStore>(store));
            _services = builder.AddHybridCache().Services.BuildServiceProvider();
            (Store, Cache) = (store, _services.GetRequiredService<HybridCache>());
        }

        public KeyValueStore Store { get; }

        public HybridCache Cache { get; }

        public void Dispose() => _services.Dispose();
    }
}
