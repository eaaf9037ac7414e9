using System.Runtime.InteropServices;

namespace RaftKv.Node;

/// <summary>
/// A clock whose timestamps include the time that the machine sleeps. Use it for anything that other machines may consider expired: leases, locks and
/// sessions. On Linux and macOS, <see cref="TimeProvider.System"/> stops while the machine is suspended.
/// </summary>
/// <remarks>
/// It uses <c>CLOCK_BOOTTIME</c> on Linux, <c>CLOCK_MONOTONIC_RAW</c> on macOS and the performance counter on Windows. The time of day and timers are
/// those of <see cref="TimeProvider.System"/>. A timer that is due during sleep fires afterwards. A 32-bit process also gets the
/// timestamps of <see cref="TimeProvider.System"/>.
/// </remarks>
internal sealed partial class ContinuousClock : TimeProvider
{
    private const long NanosecondsPerSecond = 1_000_000_000;

    // <time.h> of each system.
    private const int LinuxBootTimeClockId = 7;
    private const int MacMonotonicRawClockId = 4;

    private readonly int? _clockId;

    internal ContinuousClock(bool is64BitProcess)
    {
        // A client can run in a 32-bit process, where the layout of a timespec depends on the C library.
        if (!is64BitProcess)
            return;
        _clockId = OperatingSystem.IsLinux() ? LinuxBootTimeClockId : OperatingSystem.IsMacOS() ? MacMonotonicRawClockId : null;
        // If the system lacks this clock, fall back to the runtime's.
        if (_clockId is { } clockId && GetTime(clockId, out _) != 0)
            _clockId = null;
    }

    /// <summary>The only instance.</summary>
    public static ContinuousClock Instance { get; } = new(Environment.Is64BitProcess);

    internal bool UsesNativeClock => _clockId is not null;

    /// <inheritdoc/>
    public override long TimestampFrequency => _clockId is null ? System.TimestampFrequency : NanosecondsPerSecond;

    /// <inheritdoc/>
    public override long GetTimestamp()
    {
        if (_clockId is not { } clockId)
            return System.GetTimestamp();
        _ = GetTime(clockId, out TimeSpec now);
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
