using System.Runtime.InteropServices;

namespace RaftKv.Etcd.Snapshots;

/// <summary>Lowers the priority of long background work, so that client requests run first.</summary>
internal static partial class ThreadPriorities
{
    // Gives about a third of a normal thread's CPU share under contention. A still lower priority would delay the threads that wait for this thread
    // to load a page.
    private const int Niceness = 5;

    /// <summary>Permanently lowers the priority of the calling thread. Do not call it on a thread pool thread.</summary>
    /// <remarks>.NET's thread priorities take effect only on Windows. Niceness is per thread on Linux, but per process on other systems.</remarks>
    public static void LowerCurrentThread()
    {
        // Lowering a priority needs no privilege. If it fails anyway, the work runs at normal priority.
        if (OperatingSystem.IsLinux())
            _ = SetPriority(0, 0, Niceness);
        else
            Thread.CurrentThread.Priority = ThreadPriority.BelowNormal;
    }

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, int who, int niceness);
}
