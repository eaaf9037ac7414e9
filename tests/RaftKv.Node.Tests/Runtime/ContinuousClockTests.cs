using System.Globalization;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="ContinuousClock"/>.</summary>
public sealed class ContinuousClockTests
{
    [Fact]
    public void A_32_bit_process_gets_the_timestamps_of_the_runtime()
    {
        ContinuousClock clock = new(is64BitProcess: false);
        long before = TimeProvider.System.GetTimestamp();

        Assert.InRange(clock.GetTimestamp(), before, TimeProvider.System.GetTimestamp());
        Assert.False(clock.UsesNativeClock);
    }

    // /proc/uptime has the time since boot, including sleep, to a hundredth of a second.
    [Fact]
    public void The_clock_measures_the_time_since_boot_including_sleep()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux tells it in a file.");
        ContinuousClock clock = ContinuousClock.Instance;
        double before = (double)clock.GetTimestamp() / clock.TimestampFrequency;
        double reported = double.Parse(File.ReadAllText("/proc/uptime").Split(' ')[0], CultureInfo.InvariantCulture);
        double after = (double)clock.GetTimestamp() / clock.TimestampFrequency;
        Assert.InRange(reported, before - 0.011, after + 0.011);
    }
}
