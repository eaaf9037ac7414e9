namespace RaftKv.Load.Server;

/// <summary>The <see cref="SteadyWorkload"/> at fixed rates: what a request costs all three members, and how long it takes.</summary>
internal class Steady : ServerComparison
{
    public override string Name => "steady";

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        using SteadyWorkload workload = new(cluster, options.Keys ?? SteadyWorkload.Keys);
        await workload.PrepareAsync();
        await workload.RunAsync(options.Rates.Max(), options.WarmUpSeconds);
        foreach (int rate in options.Rates)
        {
            string what = $"steady, {rate:N0}/s{(Setup.IsSecured ? ", TLS and users" : "")}";
            for (int run = 0; run < options.Runs; run++)
            {
                ClusterUsage usage = new(cluster);
                Sample sample = await workload.RunAsync(rate, options.Seconds);
                readings.Add($"{what}: processor time", usage.Micros() / sample.Count, "µs", Target.RatioAtMost(0.5));
                readings.Add($"{what}: p50", sample.Millis(0.5), "ms");
                readings.Add($"{what}: p99", sample.Millis(0.99), "ms", Target.RatioAtMost(0.5) with { IsForEachRun = true });
                readings.Add($"{what}: longest", sample.Millis(1), "ms");
                readings.Add($"{what}: context switches", (double)usage.Switches() / sample.Count, "");
                double resident = cluster.Members.Average(member => member.ResidentBytes);
                readings.Add($"{what}: memory", resident / (1 << 20), "MiB", Target.RatioAtMost(1 / 3d));
                if (options.PrintsThreads && run == options.Runs - 1)
                    usage.Print(sample.Count);
            }
        }
    }
}
