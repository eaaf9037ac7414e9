using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Released;
using RaftKv.Transactions;
using Order = RaftKv.Load.Embedded.TypedValuesAgainstRelease.Order;
using Side = (System.Func<System.Threading.Tasks.Task> CloseAsync, System.Func<System.Threading.Tasks.Task<double[]>>[] Turns);

namespace RaftKv.Load.Embedded;

/// <summary>Each kind of typed write on the leader of three members, with today's libraries and with those of a release, in turns.</summary>
/// <remarks>The CPU time and the allocations are those of the caller and of all three members, which share this process.</remarks>
internal sealed class TypedWritesAgainstRelease : IMeasurement
{
    private const int SmallBytesMax = 1000;
    private const int Turns = 20;

    private static readonly string[] Kinds = ["put", "transaction", "optimistic transaction", "update", "enqueue", "hybrid cache set"];

    public string Name => "typed-writes";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        if (options.Release is not { } clone)
            return [Figure.Failure(Name, "it needs a built clone of a release: name it with --release")];
        LibraryContext release = new(ReleaseClone.LibrariesOf(clone, "RaftKv.FusionCache"));
        await CompareAsync(SmallBytesMax, [new("warm-up"), new("warm-up")]);
        Readings[] readings = [new("this build"), new("release")];
        foreach (int size in options.SizesOr([100, 100_000]).SelectMany(size => Enumerable.Repeat(size, options.Runs)))
            await CompareAsync(size, readings);
        return readings[0].Beside(readings[1]);

        async Task CompareAsync(int size, Readings[] results)
        {
            string folder = Path.Combine(directory, "typed");
            Side[] sides =
            [
                await OpenAsync(Path.Combine(folder, "today"), size),
                await release.Call<Task<Side>>(GetType(), nameof(OpenAsync), Path.Combine(folder, "release"), size),
            ];
            foreach ((int kind, string name) in Kinds.Index())
            {
                List<double[]>[] turns = [[], []];
                for (int turn = 0; turn < 2 * Turns; turn++)
                    turns[turn % 2].Add(await sides[turn % 2].Turns[kind]());
                foreach ((Readings side, List<double[]> own) in results.Zip(turns))
                {
                    string what = $"typed {name} of {size:N0} B";
                    Target? target = kind == 0 && size <= SmallBytesMax ? Target.RatioAtLeast(0.9) : null;
                    side.Add($"{what}: rate", own.Average(static turn => turn[0]), "/s", target);
                    side.Add($"{what}: CPU time", own.Sum(static turn => turn[2]) / own.Sum(static turn => turn[1]), "µs");
                    side.Add($"{what}: allocated", own.Sum(static turn => turn[3]) / own.Sum(static turn => turn[1]), "B");
                }
            }
            await Task.WhenAll(sides.Select(static side => side.CloseAsync()));
            Directory.Delete(folder, recursive: true);
        }
    }

    /// <summary>Starts a cluster, and returns a function for each kind that runs one turn, with the libraries of this copy.</summary>
    public static async Task<Side> OpenAsync(string directory, int size)
    {
        (Order order, JsonTypeInfo<Order> type) = (TypedValuesAgainstRelease.OrderOf(size), TypedValuesAgainstRelease.OrderJson.Default.Order);
        StoreCluster cluster = await StoreCluster.StartAsync(directory);
        KeyValueStore store = cluster.Leader;
        ServiceProvider services =
            new RaftKvBuilder(new ServiceCollection().AddSingleton<IKeyValueStore>(store)).AddHybridCache().Services.BuildServiceProvider();
        HybridCache cache = services.GetRequiredService<HybridCache>();
        int writers = size <= SmallBytesMax ? 100 : 8;
        // There are enough keys that writers rarely conflict.
        string[] keys = [.. Enumerable.Range(0, 8 * writers).Select(number => $"orders/{number:D4}")];
        await Task.WhenAll(keys.Select(key => store.PutAsync(key, order, type).AsTask()));
        return (CloseAsync,
        [
            () => RunTurnAsync(async key => await store.PutAsync(key, order, type)),
            () => RunTurnAsync(async key => await store.TransactAsync(Transaction.Always(Operation.Put(key, order, type)))),
            () => RunTurnAsync(async key => await store.TransactAsync(async all => all.Put(key, Changed(await all.GetAsync(key, type)), type))),
            () => RunTurnAsync(async key => await store.UpdateAsync(key, type, Changed)),
            () => RunTurnAsync(async _ => await store.Queues.EnqueueAsync("orders", order, type)),
            () => RunTurnAsync(async key => await cache.SetAsync(key, order)),
        ]);

        static Order Changed(Order? old) => old! with { Version = old.Version + 1 };

        // Returns the rate, the calls, their CPU time in microseconds, and their allocated bytes.
        async Task<double[]> RunTurnAsync(Func<string, ValueTask> write)
        {
            int calls = 0;
            (TimeSpan cpu, long bytes) = (Environment.CpuUsage.TotalTime, GC.GetTotalAllocatedBytes(precise: true));
            double rate = await StoreAgainstRelease.RateAsync<bool>(writers, async () =>
            {
                await write(keys[Interlocked.Increment(ref calls) % keys.Length]);
                return true;
            });
            return [rate, calls, (Environment.CpuUsage.TotalTime - cpu).TotalMicroseconds, GC.GetTotalAllocatedBytes(precise: true) - bytes];
        }

        async Task CloseAsync()
        {
            await services.DisposeAsync();
            await cluster.DisposeAsync();
        }
    }
}
