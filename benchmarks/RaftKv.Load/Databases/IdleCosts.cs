namespace RaftKv.Load.Databases;

/// <summary>The CPU time of idle clusters with and without attestation. They leave most of the machine free, so they are measured together.</summary>
internal static class IdleCosts
{
    // Lets the checkpoints and compilations of the preceding writes finish.
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(5);

    /// <summary>Measures the clusters of each build. This build comes first in both arrays.</summary>
    public static async Task<IReadOnlyList<Figure>> MeasureAsync(Deployment[] attested, Deployment[] unattested, int runs, int seconds)
    {
        await Task.Delay(Rest);
        Readings[] builds = await Task.WhenAll(attested.Zip(unattested, async (on, off) =>
        {
            Readings readings = new(on.Readings.Name);
            (double sumOn, double sumOff) = (0, 0);
            for (int run = 0; run < runs; run++)
            {
                (Usage beforeOn, Usage beforeOff) = (await on.UsageAsync(), await off.UsageAsync());
                await Task.Delay(TimeSpan.FromSeconds(seconds));
                sumOn += Record(readings, "idle", await on.UsageAsync() - beforeOn);
                sumOff += Record(readings, "idle without attestation", await off.UsageAsync() - beforeOff);
            }
            // A median would hide slices that are rare but expensive.
            readings.Add("idle: total CPU time with attestation to that without", sumOn / sumOff, "x", Target.AtMost(2));
            return readings;
        }));
        return builds[0].Beside(builds[1..]);
    }

    private static double Record(Readings readings, string what, Usage used)
    {
        readings.Add($"{what}: CPU time", 1000 * used.CpuSeconds / used.Seconds, "ms/s");
        readings.Add($"{what}: JIT compiler", 100 * used.JitSeconds / used.Seconds, "%");
        return used.CpuSeconds;
    }
}
