using System.Diagnostics;

namespace RaftKv.Load.Embedded;

/// <summary>
/// A million leases of three stores: granted, held by calls that keep each alive three times within its time, and kept alive as fast as can be.
/// </summary>
internal sealed class LeaseTimes : IMeasurement
{
    private const int Leases = 1_000_000;
    private const int Clients = 1000;
    private const double CoresMax = 0.2;
    private const double KeepAlivesMin = 100_000;

    private static readonly TimeSpan TimeToLive = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    public string Name => "leases";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        KeyValueStore store = cluster.Leader;
        long start = Stopwatch.GetTimestamp();
        await Task.WhenAll(Enumerable.Range(0, Clients).Select(client => Task.Run(() => GrantAsync(store, client))));
        double granted = Leases / Stopwatch.GetElapsedTime(start).TotalSeconds;

        Sample kept = await ClosedLoop.RunAsync(Clients, options.Seconds, client => store.Leases.KeepAliveAsync(1 + (client * (Leases / Clients))));
        double cores = await HoldAsync(store, options.Seconds);
        int left = (await store.Leases.ListAsync()).Count;
        return left != Leases
            ? throw new InvalidOperationException($"{left} of {Leases} leases are left.")
            :
            [
                new Figure($"leases granted, {Clients:N0} clients", Figure.Text(granted, "/s")),
                Figure.AtLeast($"leases kept alive, {Clients:N0} clients", kept.PerSecond, KeepAlivesMin, "/s"),
                Figure.Below($"{Leases:N0} leases held: CPU time of members and holders", cores, CoresMax, "cores"),
            ];
    }

    private static async Task GrantAsync(KeyValueStore store, int client)
    {
        for (int i = 0; i < Leases / Clients; i++)
            await store.Leases.GrantAsync(TimeToLive, 1 + (client * (Leases / Clients)) + i);
    }

    // Evenly over time, as many holders would.
    private static async Task<double> HoldAsync(KeyValueStore store, int seconds)
    {
        double perSecond = 3 * Leases / TimeToLive.TotalSeconds;
        using Process process = Process.GetCurrentProcess();
        TimeSpan processor = process.TotalProcessorTime;
        long start = Stopwatch.GetTimestamp();
        for (long kept = 0; Stopwatch.GetElapsedTime(start).TotalSeconds is var elapsed && elapsed < seconds;)
        {
            List<Task> calls = [];
            for (; kept < elapsed * perSecond; kept++)
                calls.Add(store.Leases.KeepAliveAsync(1 + (kept * 7919 % Leases)).AsTask());
            await Task.WhenAll(calls);
            await Task.Delay(Pause);
        }
        process.Refresh();
        return (process.TotalProcessorTime - processor).TotalSeconds / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }
}
