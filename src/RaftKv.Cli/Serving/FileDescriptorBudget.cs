using System.Globalization;

namespace RaftKv.Cli;

/// <summary>Budgets the process's file descriptors, so that clients cannot use up those needed for log segments and peer connections.</summary>
internal static class FileDescriptorBudget
{
    private const string ProcFdPath = "/proc/self/fd";
    private const string ProcLimitsPath = "/proc/self/limits";

    // Reserved for data files, peer connections, and files that the runtime loads later.
    private const int ReservedDescriptors = 150;

    /// <summary>Returns the maximum number of client connections. It is unlimited if the descriptor limit is unknown.</summary>
    public static int MaxClientConnections()
    {
        if (!File.Exists(ProcLimitsPath))
            return int.MaxValue;
        string? line = File.ReadLines(ProcLimitsPath).FirstOrDefault(limit => limit.StartsWith("Max open files", StringComparison.Ordinal));
        return int.TryParse(
            line?.Split(' ', StringSplitOptions.RemoveEmptyEntries).ElementAtOrDefault(3), CultureInfo.InvariantCulture, out int maxFiles)
            ? Math.Max(0, maxFiles - ReservedDescriptors - Directory.EnumerateFileSystemEntries(ProcFdPath).Count())
            : int.MaxValue;
    }
}
