using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Describes what an earlier start has set aside and not yet replaced. Its new, empty files must not look like intact ones.</summary>
/// <remarks>The log decides, because the files that were set aside remain after their repair.</remarks>
internal static class UnfinishedRepairs
{
    /// <summary>Continues a sentence about a member whose log is <see cref="EntryRepair.IsWholeLogLost"/>.</summary>
    public const string LostLog = "has lost its log. An earlier start found the log missing or unreadable, kept any files as *.wal.damaged, and "
        + "began an empty one";

    /// <summary>Names the files of a state that was set aside and that only another member can replace, or returns null.</summary>
    /// <param name="log">The group's part of the log.</param>
    /// <param name="stateFolder">The folder of its state machine.</param>
    /// <param name="readApplied">Reads the last entry of the current state. Returns null if only the application can tell.</param>
    public static string? DescribeState(EntryStore log, IStorageDirectory stateFolder, Func<LogPosition?> readApplied)
    {
        string[] paths =
        [
            .. StateFolderTree.FilePaths(stateFolder).Where(static path => path.EndsWith(MachineFiles.AsideSuffix, StringComparison.Ordinal)),
        ];
        // A start clears the mark if the log begins at its first entry, even if that log is damaged.
        bool awaitsOtherMember = log.Base == LogPosition.Zero ? !log.Repair.Damage.IsNone : log.Replacement.IsDistrusted;
        return paths.Length > 0 && awaitsOtherMember && (readApplied() ?? LogPosition.Zero) == LogPosition.Zero
            ? $"An earlier start found the state damaged, and set it aside as {string.Join(" and ", paths)}. No other member has replaced it yet."
            : null;
    }
}
