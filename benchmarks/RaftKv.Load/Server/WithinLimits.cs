using System.Diagnostics;

namespace RaftKv.Load.Server;

/// <summary>Three members with the heap of a small container hold many times that in values, under every kind of load in turn.</summary>
internal sealed class WithinLimits : IMeasurement
{
    private const long Mebibyte = 1024 * 1024;
    private const long ContainerBytes = 256 * Mebibyte;

    public string Name => "limits";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int megabytes = options.Megabytes ?? 2048;
        ClusterSetup setup = new()
        {
            Flags = ["--quota-backend-bytes=-1"],
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{ContainerBytes / 4 * 3:X}" },
        };
        using ServerCluster cluster = await ServerCluster.StartAsync(options.RaftKv, directory, setup);
        using LimitsWorkload load = new(cluster, megabytes * Mebibyte);
        await load.FillAsync();
        ulong term = await load.TermAsync();
        List<(double Peak, double Burst)> rates = [];
        Stopwatch clock = Stopwatch.StartNew();
        do
        {
            double peak = await load.PeakAsync();
            Report($"peak {peak:F0}/s");
            rates.Add((peak, await load.BurstAsync(3 * peak)));
            Report($"burst {rates[^1].Burst:F0}/s");
            await load.MixAsync(rates.Count);
            Report("list, snapshot and stalled watchers");
        }
        while (clock.Elapsed.TotalMinutes < (options.Minutes ?? 20) && !cluster.Members.Any(member => member.HasEnded));
        foreach (ServerProcess member in cluster.Members)
            member.ThrowIfEnded();
        long refused = load.Failures.GetValueOrDefault(PutConnection.Refused);
        long unsent = load.Failures.GetValueOrDefault(PutConnection.NotSent);
        long resident = cluster.Members.Max(member => member.ResidentBytesMost);
        (double peaks, double bursts) = (rates.Average(rate => rate.Peak), rates.Average(rate => rate.Burst));
        return
        [
            Figure.Below($"resident at most, with {megabytes:N0} MiB of values", resident / Mebibyte, ContainerBytes / Mebibyte, "MiB"),
            Figure.Below("elections", await load.TermAsync() - term, 1, ""),
            Figure.Below("calls neither answered nor clearly refused within their deadline", load.Failures.Values.Sum() - refused - unsent, 1, ""),
            new Figure("calls refused", Figure.Text(refused, "")),
            new Figure("puts that the generator could not send within their deadline", unsent, ""),
            new Figure("wait of a put in the generator, p99", Timing.Percentile(load.GeneratorMillis, 0.99), "ms"),
            new Figure("wait of a put in the generator, longest", load.GeneratorMillis.Max(), "ms"),
            new Figure("wait of a put for the server, p99", Timing.Percentile(load.ServerMillis, 0.99), "ms"),
            new Figure("wait of a put for the server, longest", load.ServerMillis.Max(), "ms"),
            Figure.Against("puts in bursts of three times the peak; the peak", bursts, peaks, "/s", "at least 0.8 x", bursts >= 0.8 * peaks),
        ];

        void Report(string phase)
        {
            string most = string.Join(' ', cluster.Members.Select(member => member.ResidentBytesMost / Mebibyte));
            Console.Error.WriteLine($"  {clock.Elapsed.TotalSeconds:F0} s: {phase}; MiB at most {most}; {string.Join(' ', load.Failures)}");
        }
    }
}
