using System.Diagnostics;

namespace RaftKv.Load.Server;

/// <summary>One member: how soon it answers on an empty directory, its memory with a million keys, and its start after a crash with them.</summary>
internal sealed class Footprint : ServerComparison
{
    public override string Name => "footprint";

    protected override ClusterSetup Setup => new() { Members = 1 };

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        for (int run = 0; run < options.RunsOr(9); run++)
        {
            cluster.Leader.Kill();
            Directory.Delete(cluster.DataDirectory(0), recursive: true);
            readings.Add("first response on an empty directory", await StartAsync(cluster), "ms", Target.AtMost(200));
        }
        KeySet keys = new(options.Keys ?? 1_000_000, options.Size);
        using (ApiConnection connection = cluster.Connect())
            await keys.FillAsync(connection);
        readings.Add($"memory with {keys.Count:N0} keys", cluster.Leader.ResidentBytes >> 20, "MiB", Target.RatioAtMost(1 / 3d));
        cluster.Leader.Kill();
        readings.Add($"first response after `kill -9` with {keys.Count:N0} keys", await StartAsync(cluster), "ms", Target.AtMost(1000));
    }

    private static async Task<double> StartAsync(ServerCluster cluster)
    {
        long start = Stopwatch.GetTimestamp();
        cluster.Leader.Start();
        await cluster.WaitForAsync(cluster.Leader);
        return Stopwatch.GetElapsedTime(start).TotalMilliseconds;
    }
}
