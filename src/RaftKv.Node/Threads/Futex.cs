using System.Runtime.InteropServices;

namespace RaftKv.Node.Threads;

/// <summary>Lets a thread sleep on an integer in memory on Linux; see futex(2). The integer must be pinned.</summary>
internal static partial class Futex
{
    private const int FutexWaitPrivate = 128;
    private const int FutexWakePrivate = 129;

    // libc has no wrapper for futex, and the system call's number depends on the architecture.
    private static readonly int _syscallNumber = !OperatingSystem.IsLinux() ? 0 : RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => 202,
        Architecture.Arm64 => 98,
        _ => 0,
    };

    public static bool IsSupported => _syscallNumber != 0;

    /// <summary>Sleeps until woken, unless the integer already differs from the expected value. May wake spuriously.</summary>
    public static void Wait(ref int futexWord, int expected) => _ = Call(_syscallNumber, ref futexWord, FutexWaitPrivate, expected, 0);

    /// <summary>Wakes one thread that sleeps on the integer.</summary>
    public static void Wake(ref int futexWord) => _ = Call(_syscallNumber, ref futexWord, FutexWakePrivate, 1, 0);

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint Call(nint call, ref int number, nint operation, nint value, nint timeout);
}
