using System.Diagnostics;

namespace RaftKv.Load.Databases;

/// <summary>Measures one row of the <see cref="PostgresComparison"/> on one system.</summary>
/// <param name="deployment">The system's applications.</param>
/// <param name="readings">Receives the figures.</param>
/// <param name="seconds">About how long to measure.</param>
/// <param name="flushMillis">The current delay of each flush.</param>
/// <param name="profilePath">Where to write a CPU profile, or null for none.</param>
internal sealed class RowRun(Deployment deployment, Readings readings, int seconds, int flushMillis, string? profilePath)
{
    private const int Callers = 64;
    private const int BacklogMax = 200_000;

    public async Task DrainAsync(int handlers, Target? target)
    {
        string queue = handlers > 1 ? $"drain{handlers}" : $"drain1-{await deployment.FollowerAsync()}";
        // A small backlog estimates the rate, so that the measured one lasts about as long as requested.
        double estimate = (await DrainAsync(queue, 30 + (10 * handlers), isProfiled: false)).Rate;
        int count = (int)Math.Clamp(estimate * seconds, 30 * handlers, BacklogMax);
        (double rate, double enqueueKib, Usage used) = await DrainAsync(queue, count, isProfiled: true);
        string what = handlers > 1 ? $"drain with {handlers} handlers" : "drain with 1 handler, on a follower";
        Add(what, rate, "items/s", target);
        Add($"{what}: JIT compiler", 100 * used.JitSeconds / used.Seconds, "%", Target.AtMost(100 * Usage.SettledJitShare));
        if (handlers == Callers && flushMillis == 0 && readings.Name == Deployment.Embedded)
        {
            Add("allocated to enqueue an item, over all replicas", enqueueKib, "KiB");
            Add("allocated to deliver and complete an item, over all replicas", used.AllocatedBytes / 1024 / count, "KiB");
        }
    }

    public async Task DrainGroupsAsync()
    {
        const int BacklogMin = 3 * Deliveries.Groups;
        double estimate = (await DrainAsync(Deliveries.GroupedQueue, BacklogMin, isProfiled: false)).Rate;
        int count = (int)Math.Clamp(estimate * seconds, BacklogMin, BacklogMax);
        double rate = (await DrainAsync(Deliveries.GroupedQueue, count, isProfiled: true)).Rate;
        string what = $"drain with 64 handlers and {Deliveries.Groups:N0} groups";
        Add(what, rate, "items/s", Target.RatioAtLeast(2));
        if (readings.Name == Deployment.Embedded)
            Add($"{what}, to one without groups", rate / (await DrainAsync("drain64", count, isProfiled: false)).Rate, "x", Target.AtLeast(0.7));
    }

    public async Task WakeAsync()
    {
        using CpuProfile? profile = StartProfile();
        double median = Timing.Median(await deployment.WakeIdleHandlersAsync(1000 * seconds, flushMillis));
        Add("enqueue to an idle handler, p50", median, "ms", Target.RatioAtMost(1));
    }

    public async Task WriteHotKeyAsync(string operation, string what, Target? target)
    {
        double[][] results = await CallAsync(operation, what, target);
        double share = 100 * results.Min(static one => one[0]) / results.Sum(static one => one[0]);
        Add($"{what}, smallest share of a replica", share, "%", Target.AtLeast(25));
        Add($"{what}, slowest call", results.Max(static one => one[1]), "ms");
    }

    public async Task<double[][]> CallAsync(string operation, string what, Target? target = null)
    {
        using CpuProfile? profile = StartProfile();
        double[][] results = await deployment.SendAsync($"call {operation} {Callers} {1000 * seconds}");
        Add($"{what}, {Callers} callers", results.Sum(static one => one[0]) / seconds, "/s", target);
        return results;
    }

    private async Task<(double Rate, double EnqueueKib, Usage Used)> DrainAsync(string queue, int count, bool isProfiled)
    {
        await deployment.SendAsync("pause");
        Usage empty = await deployment.UsageAsync();
        await deployment.SendAsync($"fill {queue} {count}");
        Usage filled = await deployment.UsageAsync();
        using CpuProfile? profile = isProfiled ? StartProfile() : null;
        long start = Stopwatch.GetTimestamp();
        await deployment.SendAsync("resume");
        TimeSpan elapsed = Stopwatch.GetElapsedTime(start, await deployment.WaitForDeliveriesAsync(count));
        return (count / elapsed.TotalSeconds, (filled - empty).AllocatedBytes / 1024 / count, await deployment.UsageAsync() - filled);
    }

    private CpuProfile? StartProfile() => profilePath is null ? null : new CpuProfile(profilePath, deployment.ProcessIds);

    private void Add(string what, double value, string unit, Target? target = null) =>
        readings.Add(flushMillis == 0 ? what : $"{flushMillis} ms flushes: {what}", value, unit, target);
}
