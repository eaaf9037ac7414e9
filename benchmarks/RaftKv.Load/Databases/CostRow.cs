using System.Collections.Concurrent;
using System.Diagnostics;

namespace RaftKv.Load.Databases;

/// <summary>One kind of work in <see cref="MemberCosts"/>.</summary>
/// <param name="Name">Its name for <c>--rows</c>.</param>
/// <param name="What">The label of its figures.</param>
/// <param name="Callers">The callers or handlers of all processes together. A single one runs on a follower.</param>
/// <param name="Speedup">The target for the rate, as a multiple of the release's, or null for none.</param>
/// <param name="KilobytesMax">The target for the allocation.</param>
internal sealed record CostRow(string Name, string What, int Callers, double? Speedup = 1, double? KilobytesMax = null)
{
    public const string Drain = "drain";
    public const string Wake = "wake";

    private const int LeadInMillis = 250;
    private const int LeadInSecondsMax = 1;

    // The last rate of each system sizes its next backlog.
    private readonly ConcurrentDictionary<Deployment, double> _drainRates = [];

    /// <summary>Its operation in an <see cref="Application"/>.</summary>
    public string Operation { get; init; } = Name;

    public HandlerWork Work { get; init; }

    /// <summary>The other system that does the same work, if there is one.</summary>
    public string? Peer { get; init; }

    /// <summary>How much slow links or disks add to a commit.</summary>
    public int CommitDelayMillis { get; init; }

    public bool NeedsHandlers => Operation is Drain or Wake;

    /// <summary>Warms up frozen systems, and then measures them in turns.</summary>
    public async Task MeasureAsync(Deployment[] systems, int runs, int seconds, int warmUpSecondsMax)
    {
        foreach (Deployment system in systems)
        {
            system.Thaw();
            await SettleAsync(system, millis: 1000, warmUpSecondsMax);
            system.Freeze();
        }
        foreach (Deployment system in Enumerable.Repeat(systems, runs).SelectMany(static round => round))
        {
            system.Thaw();
            // This also keeps the timers that became due during the freeze out of the run.
            await SettleAsync(system, LeadInMillis, LeadInSecondsMax);
            Record(system.Readings, await RunAsync(system, 1000 * seconds));
            system.Freeze();
        }
    }

    /// <summary>Measures systems with slow links or disks in turns. They are not frozen, because they would take seconds to recover.</summary>
    public async Task MeasureDelayedAsync(Deployment[] systems, int runs, int seconds, int warmUpSecondsMax)
    {
        await Task.WhenAll(systems.Select(system => SettleAsync(system, millis: 1000, warmUpSecondsMax)));
        foreach (Deployment system in Enumerable.Repeat(systems, runs).SelectMany(static round => round))
        {
            // A caller completes only a few calls in a run, so leaving out its last call would round the rate too coarsely.
            Run run = await RunAsync(system, 1000 * seconds);
            Record(system.Readings, run with { Rate = run.RateWithLastCalls ?? run.Rate });
        }
    }

    private Task SettleAsync(Deployment system, int millis, int secondsMax) => system.WarmUpAsync(() => RunAsync(system, millis), secondsMax);

    private void Record(Readings readings, Run run)
    {
        if (run.MedianMillis is { } median)
        {
            readings.Add($"{What}: p50", median, "ms", Target.RatioAtMost(1 / Speedup!.Value) with { Peer = MemberCosts.Release });
            return;
        }
        readings.Add($"{What}: rate", run.Rate, "/s", Speedup is { } min ? Target.RatioAtLeast(min) with { Peer = MemberCosts.Release } : null);
        // The usage does not include PostgreSQL's servers.
        if (readings.Name == Deployment.Postgres)
            return;
        readings.Add($"{What}: CPU time", 1e6 * run.Used.CpuSeconds / run.Count, "µs");
        readings.Add($"{What}: allocated", run.Used.AllocatedBytes / 1000 / run.Count, "KB", KilobytesMax is { } max ? Target.AtMost(max) : null);
        if (run.SlowestMillis is { } slowest)
            readings.Add($"{What}: slowest call", slowest, "ms");
        readings.Add($"{What}: JIT compiler", 100 * run.Used.JitSeconds / run.Used.Seconds, "%", Target.AtMost(100 * Usage.SettledJitShare));
    }

    private Task<Run> RunAsync(Deployment system, int millis) => Operation switch
    {
        Drain => DrainAsync(system, millis),
        Wake => WakeAsync(system, millis),
        _ => CallAsync(system, millis),
    };

    private async Task<Run> WakeAsync(Deployment system, int millis)
    {
        double[] latencies = await system.WakeIdleHandlersAsync(millis, CommitDelayMillis);
        return new Run(Rate: 0, latencies.Length, Used: default, SlowestMillis: null, MedianMillis: Timing.Median(latencies));
    }

    private async Task<Run> CallAsync(Deployment system, int millis)
    {
        Usage before = await system.UsageAsync();
        double[][] results = Callers == 1
            ? [await system.SendAsync(await system.FollowerAsync(), $"call-alone {Operation} {millis}")]
            : await system.SendAsync($"call {Operation} {Callers} {millis}");
        double inTime = results.Sum(static one => one[0]);
        // Each caller's last call ends too late for the rate, but is part of the usage.
        return new Run(
            1000 * inTime / millis, inTime + Callers, await system.UsageAsync() - before, results.Max(static one => one[1]),
            results.Sum(static one => one[2]));
    }

    private async Task<Run> DrainAsync(Deployment system, int millis)
    {
        int count = Math.Max(10 * Callers, (int)(_drainRates.GetValueOrDefault(system) * millis / 1000));
        string queue = Name == Deliveries.GroupedQueue ? Name : Callers == 1 ? $"drain1-{await system.FollowerAsync()}" : $"drain{Callers}";
        await system.SendAsync("pause");
        await system.SendAsync($"fill {queue} {count}");
        Usage before = await system.UsageAsync();
        long start = Stopwatch.GetTimestamp();
        await system.SendAsync($"resume {Work}");
        TimeSpan elapsed = Stopwatch.GetElapsedTime(start, await system.WaitForDeliveriesAsync(count));
        _drainRates[system] = count / elapsed.TotalSeconds;
        return new Run(_drainRates[system], count, await system.UsageAsync() - before, SlowestMillis: null);
    }

    private sealed record Run(
        double Rate, double Count, Usage Used, double? SlowestMillis, double? RateWithLastCalls = null, double? MedianMillis = null);
}
