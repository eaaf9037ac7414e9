using System.Runtime.InteropServices;

namespace RaftKv.Node.Transport;

/// <summary>How many descriptors the process may have open (<c>ulimit -n</c>). Sockets and files share them.</summary>
internal static partial class OpenFileLimit
{
    private const int LinuxRlimitNofile = 7;
    private const int MacRlimitNofile = 8;

    /// <summary>The limit; <see cref="int.MaxValue"/> where there is none.</summary>
    public static int Read()
    {
        Span<nuint> softAndHardLimits = stackalloc nuint[2];
        bool isLimitKnown = (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS())
            && GetLimit(OperatingSystem.IsLinux() ? LinuxRlimitNofile : MacRlimitNofile, softAndHardLimits) == 0;
        return isLimitKnown ? (int)Math.Min(softAndHardLimits[0], int.MaxValue) : int.MaxValue;
    }

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, Span<nuint> limits);
}
