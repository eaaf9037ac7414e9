using System.Runtime.InteropServices;

namespace RaftKv.Node.Threads;

/// <summary>Linux's own way to let a thread sleep on a number in memory; see futex(2). The number must not move.</summary>
internal static partial class Futex
{
    private const int WaitPrivate = 128;
    private const int WakePrivate = 129;

    // The C library has no function for it, and each kind of processor numbers the system's calls differently.
    private static readonly int _call = !OperatingSystem.IsLinux() ? 0 : RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => 202,
        Architecture.Arm64 => 98,
        _ => 0,
    };

    public static bool IsSupported => _call != 0;

    /// <summary>Sleeps until it is woken, unless the number is another one already. It may also return for no reason.</summary>
    public static void Wait(ref int number, int expected) => _ = Call(_call, ref number, WaitPrivate, expected, 0);

    /// <summary>Wakes one thread that sleeps on the number.</summary>
    public static void Wake(ref int number) => _ = Call(_call, ref number, WakePrivate, 1, 0);

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint Call(nint call, ref int number, nint operation, nint value, nint timeout);
}
