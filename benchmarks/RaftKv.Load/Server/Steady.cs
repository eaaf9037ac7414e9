namespace RaftKv.Load.Server;

/// <summary>The <see cref="SteadyWorkload"/> at fixed rates: what a request costs all three members, and how long it takes.</summary>
internal class Steady : ServerComparison
{
    public const int UsualSeconds = 30;

    private const int UsualRate = 500;

    private const int RateWithTargetsMax = 1000;

    public override string Name => "steady";

    protected override bool Alternates => true;

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        int[] rates = options.Rates ?? [UsualRate];
        using SteadyWorkload workload = new(cluster, options.Keys ?? SteadyWorkload.Keys);
        await workload.PrepareAsync();
        await workload.RunAsync(Math.Min(rates[^1], RateWithTargetsMax), options.WarmUpSeconds);
        foreach (int rate in rates)
        {
            string what = $"{rate:N0} requests/s{(Setup.IsSecured ? ", TLS and users" : "")}";
            Target? half = rate <= RateWithTargetsMax ? Target.RatioAtMost(0.5) : null;
            ClusterUsage usage = new(cluster);
            Sample sample = await workload.RunAsync(rate, options.SecondsOr(UsualSeconds));
            readings.Add($"{what}: CPU time each", usage.Micros() / sample.Count, "µs", half);
            readings.Add($"{what}: p50", sample.Millis(0.5), "ms", half is null ? null : Target.RatioAtMost(0.67));
            readings.Add($"{what}: p99", sample.Millis(0.99), "ms", half is null ? null : half with { IsForEachRun = true });
            readings.Add($"{what}: longest", sample.Millis(1), "ms");
            readings.Add($"{what}: context switches each", (double)usage.Switches() / sample.Count, "");
            double resident = cluster.Members.Average(member => member.ResidentBytes);
            readings.Add($"{what}: memory per member", resident / (1 << 20), "MiB", half is null ? null : Target.RatioAtMost(1 / 3d));
            if (options.PrintsThreads)
                usage.Print(sample.Count);
        }
    }
}
