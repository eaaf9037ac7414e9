namespace RaftKv.Load.Databases;

/// <summary>The CPU time of a put in three new processes while the JIT compiler optimizes them, with and without tiered PGO.</summary>
internal sealed class WarmUp : IMeasurement
{
    private static readonly int[] Marks = [0, 20_000, 100_000, 200_000, 400_000, 600_000];

    public string Name => "warm-up";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        (Readings with, Readings without) = (new Readings("default"), new Readings("no PGO"));
        for (int run = 0; run < options.Runs; run++)
        {
            await MeasureAsync(with, Path.Combine(directory, $"with{run}"), tieredPgo: "1");
            await MeasureAsync(without, Path.Combine(directory, $"without{run}"), tieredPgo: "0");
        }
        return with.Beside(without);
    }

    private static async Task MeasureAsync(Readings readings, string directory, string tieredPgo)
    {
        using Deployment cluster = new(Deployment.Embedded) { Settings = [RaftKvBackend.NoHandlers] };
        await cluster.StartAsync(Loopback.FreePeers(Deployment.Processes), directory, KeyValuePair.Create("DOTNET_TieredPGO", tieredPgo));
        foreach ((int from, int to) in Marks.Zip(Marks[1..]))
        {
            Usage before = await cluster.UsageAsync();
            await cluster.SendAsync($"put {to - from} 256");
            readings.Add($"puts {from + 1:N0} to {to:N0}", 1e6 * (await cluster.UsageAsync() - before).CpuSeconds / (to - from), "µs");
        }
    }
}
