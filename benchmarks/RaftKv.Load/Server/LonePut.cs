using System.Diagnostics;

namespace RaftKv.Load.Server;

/// <summary>One put at a time, over many keys: the way of a write that nothing is batched with.</summary>
internal sealed class LonePut : ServerComparison
{
    private const string What = "one put at a time";

    public override string Name => "lone";

    protected override bool Alternates => true;

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        using ApiConnection connection = cluster.Connect();
        KeySet keys = new(options.Keys ?? 20_000, options.Size);
        await keys.FillAsync(connection);
        await PutAsync(options.WarmUpSeconds);
        ClusterUsage usage = new(cluster);
        Sample sample = await PutAsync(options.Seconds);
        readings.Add($"{What}: CPU time each", usage.Micros() / sample.Count, "µs");
        readings.Add(What, sample.PerSecond, "/s", Target.RatioAtLeast(1.5));
        readings.Add($"{What}: p50", sample.Millis(0.5), "ms");
        readings.Add($"{What}: p99", sample.Millis(0.99), "ms");
        readings.Add($"{What}: context switches each", (double)usage.Switches() / sample.Count, "", Target.AtMost(18));
        if (options.PrintsThreads)
            usage.Print(sample.Count);

        async Task<Sample> PutAsync(int seconds)
        {
            List<long> ticks = [];
            long first = Stopwatch.GetTimestamp();
            for (long start = first; start < first + seconds * Stopwatch.Frequency; start = Stopwatch.GetTimestamp())
            {
                await connection.PutAsync(keys.AnyKey(), keys.Value());
                ticks.Add(Stopwatch.GetTimestamp() - start);
            }
            return new Sample([.. ticks.Order()], Stopwatch.GetElapsedTime(first).TotalSeconds);
        }
    }
}
