using RaftKv.Node.Transport;

namespace RaftKv.Cli;

/// <summary>Budgets the process's file descriptors, so that clients cannot use up those needed for log segments and peer connections.</summary>
internal static class FileDescriptorBudget
{
    private const string ProcFdPath = "/proc/self/fd";

    // Reserved for data files, peer connections, and files that the runtime loads later.
    private const int ReservedDescriptors = 150;

    /// <summary>Returns the maximum number of client connections. It is unlimited if the descriptor limit is unknown.</summary>
    public static int MaxClientConnections() => OperatingSystem.IsLinux() && Directory.Exists(ProcFdPath)
        ? Math.Max(0, OpenFileLimit.Read() - ReservedDescriptors - Directory.EnumerateFileSystemEntries(ProcFdPath).Count())
        : int.MaxValue;
}
