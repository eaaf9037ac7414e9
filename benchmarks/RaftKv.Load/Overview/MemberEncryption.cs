using System.Diagnostics;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overview;

/// <summary>Puts on the leader of three processes, with TLS between them and without. They take turns, each run with a new cluster.</summary>
internal sealed class MemberEncryption : IMeasurement
{
    public string Name => "member-tls";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings encrypted = new("TLS"), plain = new("plain");
        // The members inherit these.
        foreach ((string name, string value) in options.Profile is null ? [] : CpuProfile.Variables)
            Environment.SetEnvironmentVariable(name, value);
        for (int run = 0; run < options.Runs; run++)
        {
            foreach (Readings readings in (Readings[])[plain, encrypted])
            {
                string folder = Path.Combine(directory, $"{readings.Name}-{run}");
                await MeasureAsync(StoreProcess.StartCluster(folder, hasSecret: readings == encrypted), options, readings);
                Directory.Delete(folder, recursive: true);
            }
        }
        return encrypted.Beside(plain);
    }

    private static double CpuMicrosOf(StoreProcess[] members) => members.Sum(static member => member.ProcessorTime.TotalMicroseconds);

    private static async Task MeasureAsync(StoreProcess[] members, LoadOptions options, Readings readings)
    {
        try
        {
            StoreProcess leader = await StoreProcess.LeaderAsync(members);
            int keys = options.Keys ?? 100_000;
            int[] processIds = [.. members.Select(static member => member.ProcessId)];
            foreach (int callers in options.ClientsOr(1, 100))
            {
                // The CPU time and the profile cover a whole call of PutAsync, so an earlier call has to wait for the JIT compiler.
                await leader.PutAsync(keys, options.Size, callers, options.WarmUpSeconds);
                using CpuProfile? profile = options.Profile is { } folder
                    ? new(Path.Combine(Directory.CreateDirectory(folder).FullName, $"{readings.Name}-{callers}"), processIds)
                    : null;
                (long start, double cpuBefore) = (Stopwatch.GetTimestamp(), CpuMicrosOf(members));
                (double p50, _, double perSecond) = await leader.PutAsync(keys, options.Size, callers, options.Seconds);
                double puts = perSecond * Stopwatch.GetElapsedTime(start).TotalSeconds;
                string label = callers == 1 ? "1 caller" : $"{callers:N0} callers";
                readings.Add($"puts, {label}", perSecond, "/s");
                readings.Add($"puts, {label}: p50", p50, "ms");
                readings.Add($"puts, {label}: CPU time", (CpuMicrosOf(members) - cpuBefore) / puts, "µs");
            }
        }
        finally
        {
            Array.ForEach(members, member => member.Dispose());
        }
    }
}
