using System.Globalization;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Log;

namespace RaftKv.EtcdFiles;

/// <summary>Determines which log belongs to a database: the one in <c>member/wal</c>, or the one in <c>--wal-dir</c>.</summary>
/// <remarks>
/// A restore replaces <c>member</c> but leaves <c>--wal-dir</c> unchanged. The IDs are derived from the flags and the indexes restart at 1, so the
/// old log appears to match the restored database. Replaying it would bring back writes from before the restore.
/// </remarks>
internal static class WalLocator
{
    /// <exception cref="EtcdFileException">The log in <paramref name="walDirectory"/> may belong to an earlier database.</exception>
    public static string ChooseWalFolder(BoltFile database, string memberFolder, string? walDirectory)
    {
        string defaultWalPath = Path.Combine(memberFolder, "wal");
        if (string.IsNullOrEmpty(walDirectory) || Path.GetRelativePath(defaultWalPath, walDirectory) == ".")
            return defaultWalPath;
        ulong consistentIndex = EtcdDatabase.NumberIn(EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta), "consistent_index");
        // If the log in member/wal ends before the database does, etcd has continued in --wal-dir.
        if (ReadLogIfExists(defaultWalPath) is not { } defaultLog || defaultLog.LastIndex < consistentIndex)
        {
            RequireWalFromThisRestore(memberFolder, walDirectory, consistentIndex);
            return walDirectory;
        }
        if (ReadLogIfExists(walDirectory) is not { } walDirLog || GetIdsAndFinalState(walDirLog) == GetIdsAndFinalState(defaultLog))
            return defaultWalPath;
        throw new EtcdFileException(
            walDirectory,
            $"holds an etcd log, but {defaultWalPath} holds another log that matches the database. "
                + $"If {memberFolder} was restored or copied since etcd last ran, the log in {walDirectory} is outdated: "
                + $"remove the files *.wal in it. If etcd has instead run on this database with that --wal-dir, move {defaultWalPath} away.");
    }

    // Checks that the log in --wal-dir belongs to this restore. A restore writes a snapshot with term 1 at the database's last index, and records it
    // in its log.
    private static void RequireWalFromThisRestore(string memberFolder, string walDirectory, ulong consistentIndex)
    {
        string snapshotPath = Path.Combine(memberFolder, "snap", string.Create(CultureInfo.InvariantCulture, $"{1:x16}-{consistentIndex:x16}.snap"));
        if (PathProbe.FileExists(snapshotPath) && ReadLogIfExists(walDirectory) is { } log && log.LastIndex > consistentIndex
            && !log.Snapshots.Contains((consistentIndex, 1UL)))
        {
            throw new EtcdFileException(
                walDirectory,
                $"holds a log that was not written by the restore of {memberFolder}; specify the --wal-dir that the restore used, or remove "
                    + "the files *.wal in this directory and restore again. If etcd has already run on this database with this log, keep the log: "
                    + "start etcd again and stop it gracefully.");
        }
    }

    private static EtcdLog? ReadLogIfExists(string folder) => EtcdLog.Exists(folder) ? EtcdLog.Read(folder, static _ => false) : null;

    private static (ulong, ulong, ulong, ulong, HardState) GetIdsAndFinalState(EtcdLog log) =>
        (log.ClusterId, log.NodeId, log.LastIndex, log.LastTerm, log.State);
}
