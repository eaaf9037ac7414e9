using System.Diagnostics;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>The rate at which consumers drain a large backlog, beside that of a small one, on three members.</summary>
internal sealed class QueueBacklog : IMeasurement
{
    private const int Small = 1000;
    private const int Large = 100_000;
    private const int Consumers = 8;
    private const int ItemsPerTransaction = 100;
    private const double ShareOfSmallMin = 0.8;

    private static readonly WaitOptions Patient = new() { WaitTimeout = TimeSpan.FromSeconds(30) };

    public string Name => "queue";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        // A slow machine stops early, and the figure says how far it came.
        TimeSpan limit = TimeSpan.FromSeconds(options.SecondsOr(140));
        List<double> small = [];
        for (int turn = 0; turn < 4; turn++)
            await DrainAsync(cluster.Leader, $"warm-up-{turn}", Small, options.Size, limit);
        await MeasureSmallAsync();
        (int drained, double large) = await DrainAsync(cluster.Leader, "large", Large, options.Size, limit);
        await MeasureSmallAsync();
        double median = small.Order().ElementAt(small.Count / 2);
        return
        [
            Figure.Against(
                $"a backlog of {Large:N0} items, {Consumers} consumers; a backlog of {Small:N0}", large, median, "/s",
                $"at least {ShareOfSmallMin} x", large >= ShareOfSmallMin * median),
            new Figure($"items of the large backlog that were drained within {limit.TotalSeconds:0} s", drained, ""),
        ];

        async Task MeasureSmallAsync()
        {
            for (int turn = 0; turn < 3; turn++)
                small.Add((await DrainAsync(cluster.Leader, $"small-{small.Count}", Small, options.Size, limit)).PerSecond);
        }
    }

    private static async Task<(int Drained, double PerSecond)> DrainAsync(KeyValueStore store, string name, int backlog, int size, TimeSpan limit)
    {
        byte[] value = new byte[size];
        for (int filled = 0; filled < backlog; filled += ItemsPerTransaction)
        {
            Operation[] batch = await Task.WhenAll(
                Enumerable.Range(0, ItemsPerTransaction).Select(_ => store.Queues.PrepareEnqueueAsync(name, value).AsTask()));
            await store.TransactAsync(Transaction.Always(batch));
        }

        int started = 0;
        Stopwatch watch = Stopwatch.StartNew();
        await Task.WhenAll(Enumerable.Range(0, Consumers).Select(async _ =>
        {
            while (watch.Elapsed < limit && Interlocked.Increment(ref started) <= backlog)
                await (await store.Queues.TakeAsync(name, Patient) ?? throw new InvalidOperationException("An item is missing.")).CompleteAsync();
        }));
        int drained = Math.Min(started, backlog);
        return (drained, drained / watch.Elapsed.TotalSeconds);
    }
}
