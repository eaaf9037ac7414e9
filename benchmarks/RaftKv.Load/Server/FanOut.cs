using System.Diagnostics;
using Etcdserverpb;

namespace RaftKv.Load.Server;

/// <summary>One member tells a change to 10,000 watches on 100 connections. The time until the last one has it includes the client's work.</summary>
internal sealed class FanOut : ServerComparison
{
    private const int Connections = 100;
    private const int WatchesEach = 100;
    private const int Changes = 15;
    private const string What = "a change told to 10,000 watches";

    public override string Name => "fan-out";

    protected override ClusterSetup Setup => new() { Members = 1 };

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        using ApiConnection writer = cluster.Connect();
        PrefixWatch[] watches = [.. Enumerable.Range(0, Connections).Select(_ => new PrefixWatch(cluster.Connect()))];
        try
        {
            await Task.WhenAll(watches.Select(watch => watch.StartAsync(new WatchCreateRequest { Key = KeySet.First }, copies: WatchesEach)));
            ClusterUsage usage = new(cluster);
            for (int change = 1; change <= Changes; change++)
            {
                long start = Stopwatch.GetTimestamp();
                await writer.PutAsync(KeySet.First, new KeySet(1, options.Size).Value());
                foreach (PrefixWatch watch in watches)
                    await watch.WaitForAsync(change * WatchesEach);
                readings.Add(What, Stopwatch.GetElapsedTime(start).TotalMilliseconds, "ms", Target.RatioAtMost(0.5));
            }
            readings.Add($"{What}: CPU time", usage.Micros() / 1e3 / Changes, "ms");
        }
        finally
        {
            Array.ForEach(watches, watch => watch.Dispose());
        }
    }
}
