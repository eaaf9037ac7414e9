using System.Runtime.InteropServices;

namespace RaftKv.Node;

/// <summary>
/// A clock whose timestamps also count the time that the machine sleeps. For whatever others may take to have run out meanwhile: leases, locks,
/// sessions. <see cref="TimeProvider.System"/> stands still on Linux and macOS while the machine is suspended.
/// </summary>
/// <remarks>
/// Linux: <c>CLOCK_BOOTTIME</c>. macOS: <c>CLOCK_MONOTONIC_RAW</c>, which goes on there. Windows: the performance counter, which goes on
/// as well. The time of day and timers are those of <see cref="TimeProvider.System"/>; a timer that comes due during sleep fires after it.
/// </remarks>
public sealed partial class ContinuousClock : TimeProvider
{
    private const long NanosecondsPerSecond = 1_000_000_000;

    // <time.h> of each system.
    private const int LinuxBootTime = 7;
    private const int MacMonotonicRaw = 4;

    private readonly int? _clock = OperatingSystem.IsLinux() ? LinuxBootTime : OperatingSystem.IsMacOS() ? MacMonotonicRaw : null;

    private ContinuousClock()
    {
        // A system that lacks the clock keeps the platform's own.
        if (_clock is { } clock && GetTime(clock, out _) != 0)
            _clock = null;
    }

    /// <summary>The clock; there is one.</summary>
    public static ContinuousClock Instance { get; } = new();

    /// <inheritdoc/>
    public override long TimestampFrequency => _clock is null ? System.TimestampFrequency : NanosecondsPerSecond;

    /// <inheritdoc/>
    public override long GetTimestamp()
    {
        if (_clock is not { } clock)
            return System.GetTimestamp();
        _ = GetTime(clock, out TimeSpec now);
        return now.Seconds * NanosecondsPerSecond + now.Nanoseconds;
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    [SuppressGCTransition]
    private static partial int GetTime(int clock, out TimeSpec time);

    // Both numbers have 64 bits on every 64-bit system.
    [StructLayout(LayoutKind.Sequential)]
    private readonly struct TimeSpec
    {
        public readonly long Seconds;
        public readonly long Nanoseconds;
    }
}
