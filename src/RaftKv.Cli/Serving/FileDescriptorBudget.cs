using System.Globalization;

namespace RaftKv.Cli;

/// <summary>Budgets the process's file descriptors, so that clients cannot use up those needed for log segments and peer connections.</summary>
internal static class FileDescriptorBudget
{
    private const string OwnFiles = "/proc/self/fd";
    private const string OwnLimits = "/proc/self/limits";

    // Reserved for data files, peer connections, and files that the runtime loads later.
    private const int Reserved = 150;

    /// <summary>Returns the maximum number of client connections. It is unlimited if the descriptor limit is unknown.</summary>
    public static int ForClients()
    {
        if (!File.Exists(OwnLimits))
            return int.MaxValue;
        string? line = File.ReadLines(OwnLimits).FirstOrDefault(limit => limit.StartsWith("Max open files", StringComparison.Ordinal));
        return int.TryParse(line?.Split(' ', StringSplitOptions.RemoveEmptyEntries).ElementAtOrDefault(3), CultureInfo.InvariantCulture, out int most)
            ? Math.Max(0, most - Reserved - Directory.EnumerateFileSystemEntries(OwnFiles).Count())
            : int.MaxValue;
    }
}
