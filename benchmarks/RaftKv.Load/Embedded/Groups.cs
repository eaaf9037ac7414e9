using System.Diagnostics;
using RaftKv.Load.Storage;
using Hosts = (System.IAsyncDisposable Lifetime, double StartSeconds,
    System.Func<int, System.TimeSpan, System.Threading.Tasks.Task<(double Rate, double CpuMicros)>> ProposeAsync);

namespace RaftKv.Load.Embedded;

/// <summary>One group and many on three hosts in this process: the rate of proposals, and what the groups cost while nothing happens.</summary>
internal sealed class Groups : IMeasurement
{
    private const int CallerCount = 1000;
    private const int MediumGroupCount = 128;
    private const int WarmUpTurns = 4;
    private const int Turns = 12;

    private const int QuiesceTicks = 10;

    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(250);

    // The JIT compiler needs this long for the code that only idle groups run.
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(6);

    // A quiesced group handles its ticks about every 1.7 s.
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(3.4);

    public string Name => "groups";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        BuildComparison comparison = new(options);
        long bytesBefore = GC.GetTotalMemory(forceFullCollection: true);
        await MeasureOneGroupAsync(comparison, options, directory);
        foreach (int groupCount in new[] { MediumGroupCount, options.GroupCount }.Distinct())
        {
            foreach (BuildComparison.Build build in Enumerable.Range(0, options.Runs).SelectMany(comparison.InTurn))
                await MeasureManyGroupsAsync(build, options, directory, groupCount, bytesBefore);
        }
        foreach (BuildComparison.Build build in comparison.Builds)
            await MeasureQuiescedGroupsAsync(build, options, directory);
        return comparison.Figures;
    }

    // The builds take short turns, because the speed of a shared machine changes from second to second. Many idle groups would disturb the other
    // build's turn, so those run one after the other.
    private static async Task MeasureOneGroupAsync(BuildComparison comparison, LoadOptions options, string directory)
    {
        Dictionary<BuildComparison.Build, Hosts> hostsByBuild = [];
        foreach (BuildComparison.Build build in comparison.Builds)
            hostsByBuild[build] = await OpenAsync(build, options, directory, groupCount: 1, quiesceTicks: 0);
        for (int turn = -WarmUpTurns; turn < Turns; turn++)
        {
            foreach (int callers in options.Clients)
            {
                string what = $"1 group: proposals of {callers:N0} {(callers == 1 ? "caller" : "callers")}";
                foreach (BuildComparison.Build build in comparison.InTurn(turn))
                {
                    (double rate, _) = await hostsByBuild[build].ProposeAsync(callers, Turn);
                    if (turn >= 0)
                        build.Readings.Add(what, rate, "/s", Target.RatioAtLeast(0.97));
                }
            }
        }
        foreach (Hosts hosts in hostsByBuild.Values)
            await hosts.Lifetime.DisposeAsync();
    }

    private static async Task MeasureManyGroupsAsync(
        BuildComparison.Build build, LoadOptions options, string directory, int groupCount, long bytesBefore)
    {
        (Readings readings, string what) = (build.Readings, $"{groupCount:N0} groups");
        bool isLargest = groupCount == options.GroupCount;
        Hosts hosts = await OpenAsync(build, options, directory, groupCount, quiesceTicks: 0);
        await using IAsyncDisposable lifetime = hosts.Lifetime;
        double memberKilobytes = (GC.GetTotalMemory(forceFullCollection: true) - bytesBefore) / 1024.0 / (3 * groupCount);
        await hosts.ProposeAsync(CallerCount, TimeSpan.FromSeconds(options.WarmUpSeconds));
        using LogWriteCounter logWrites = new();
        (long start, long allocatedBefore) = (Stopwatch.GetTimestamp(), GC.GetTotalAllocatedBytes());
        (double rate, double cpuMicros) = await hosts.ProposeAsync(CallerCount, TimeSpan.FromSeconds(isLargest ? options.SecondsOr(20) : 3));
        double proposals = rate * Stopwatch.GetElapsedTime(start).TotalSeconds;
        readings.Add($"{what}: proposals of {CallerCount:N0} callers", rate, "/s", isLargest ? Target.RatioAtLeast(2) : Target.RatioAtLeast(0.97));
        readings.Add($"{what}: CPU time of a proposal", cpuMicros, "µs");
        readings.Add($"{what}: allocated for a proposal", (GC.GetTotalAllocatedBytes() - allocatedBefore) / proposals, "B");
        readings.Add($"{what}: entries in a flush of a host's log", 3 * proposals / logWrites.Count, "");
        if (!isLargest)
            return;
        readings.Add($"{what}: share of a core for an idle host", await MeasureIdleHostAsync(), "%", Target.RatioAtMost(0.5));
        readings.Add($"{what}: until each has a leader", hosts.StartSeconds, "s", Target.AtMost(5));
        readings.Add($"{what}: memory of a member", memberKilobytes, "KiB");
    }

    private static async Task MeasureQuiescedGroupsAsync(BuildComparison.Build build, LoadOptions options, string directory)
    {
        Hosts hosts = await OpenAsync(build, options, directory, options.GroupCount, QuiesceTicks);
        await using IAsyncDisposable lifetime = hosts.Lifetime;
        build.Readings.Add(
            $"{options.GroupCount:N0} groups: share of a core for a quiesced host", await MeasureIdleHostAsync(), "%", Target.AtMost(5.0 / 3));
    }

    private static Task<Hosts> OpenAsync(BuildComparison.Build build, LoadOptions options, string directory, int groupCount, int quiesceTicks) =>
        build.Library.Call<Task<Hosts>>(
            typeof(GroupHosts), nameof(GroupHosts.OpenAsync), Path.Combine(directory, build.Readings.Name), groupCount, quiesceTicks, options.Size);

    // Returns the percentage of a core that each of the three hosts uses.
    private static async Task<double> MeasureIdleHostAsync()
    {
        await Task.Delay(Settle);
        (long start, TimeSpan cpuTimeBefore) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
        await Task.Delay(Idle);
        return 100 * ((Environment.CpuUsage.TotalTime - cpuTimeBefore) / Stopwatch.GetElapsedTime(start)) / 3;
    }
}
