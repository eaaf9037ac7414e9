using System.Runtime.InteropServices;

namespace RaftKv.Node.Transport;

/// <summary>How many descriptors the process may have open (<c>ulimit -n</c>). Sockets and files share them.</summary>
internal static partial class OpenFileLimit
{
    private const int LinuxRlimitNofile = 7;
    private const int MacRlimitNofile = 8;

    // OPEN_MAX. macOS may refuse a higher soft limit, although its hard limit is infinite.
    private const nuint MacSoftLimitMax = 10_240;

    private static int Resource => OperatingSystem.IsLinux() ? LinuxRlimitNofile : MacRlimitNofile;

    /// <summary>The limit; <see cref="int.MaxValue"/> where there is none.</summary>
    public static int Read()
    {
        Span<nuint> softAndHardLimits = stackalloc nuint[2];
        return TryRead(softAndHardLimits) ? (int)Math.Min(softAndHardLimits[0], int.MaxValue) : int.MaxValue;
    }

    /// <summary>Raises the soft limit to the hard limit. If the system refuses, the old limit stays. Only for a process that RaftKv owns.</summary>
    public static void Raise()
    {
        Span<nuint> softAndHardLimits = stackalloc nuint[2];
        if (!TryRead(softAndHardLimits))
            return;
        nuint highest = OperatingSystem.IsMacOS() ? Math.Min(softAndHardLimits[1], MacSoftLimitMax) : softAndHardLimits[1];
        if (softAndHardLimits[0] < highest)
            _ = SetLimit(Resource, [highest, softAndHardLimits[1]]);
    }

    private static bool TryRead(Span<nuint> softAndHardLimits) =>
        (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS()) && GetLimit(Resource, softAndHardLimits) == 0;

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, Span<nuint> limits);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, ReadOnlySpan<nuint> limits);
}
