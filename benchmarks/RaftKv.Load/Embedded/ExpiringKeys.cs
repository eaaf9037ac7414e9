using System.Diagnostics;
using System.Diagnostics.Metrics;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>How fast a member's log grows while three stores hold 100,000 expiring keys and have no other load.</summary>
internal sealed class ExpiringKeys : IMeasurement
{
    private const int KeysPerTransaction = 100;
    private const double KilobytesPerMinuteMax = 100;

    public string Name => "expiring-keys";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        long written = 0;
        using MeterListener listener = new();
        listener.InstrumentPublished = static (instrument, self) =>
        {
            if (instrument.Name == "raftkv.log.write.size")
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, bytes, _, _) => Interlocked.Add(ref written, bytes));
        listener.Start();
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        int keys = options.Keys ?? 100_000;
        // Times from an hour to 30 days, so that the keys need hundreds of leases.
        foreach (int[] chunk in Enumerable.Range(0, keys).Chunk(KeysPerTransaction))
        {
            await cluster.Leader.TransactAsync(Transaction.Always(
                [.. chunk.Select(static key => Operation.Put($"{key}", "", new PutOptions { TimeToLive = TimeSpan.FromHours(1 + (key % 720)) }))]));
        }

        await Task.Delay(TimeSpan.FromSeconds(options.WarmUpSeconds));
        (long before, long start) = (Interlocked.Read(ref written), Stopwatch.GetTimestamp());
        await Task.Delay(TimeSpan.FromSeconds(options.SecondsOr(60)));
        double kilobytes = (Interlocked.Read(ref written) - before) / 1000.0 / cluster.Stores.Count / Stopwatch.GetElapsedTime(start).TotalMinutes;
        return before == 0
            ? throw new InvalidOperationException("No write of the log was reported.")
            : [Figure.Below($"{keys:N0} expiring keys: growth of one member's log", kilobytes, KilobytesPerMinuteMax, "KB/min")];
    }
}
