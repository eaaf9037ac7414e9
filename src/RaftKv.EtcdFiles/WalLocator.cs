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
    /// <exception cref="EtcdFileException">The log in <paramref name="named"/> may belong to an earlier database.</exception>
    public static string Choose(BoltFile database, string member, string? named)
    {
        string inner = Path.Combine(member, "wal");
        if (string.IsNullOrEmpty(named) || Path.GetRelativePath(inner, named) == ".")
            return inner;
        ulong included = EtcdDatabase.NumberIn(EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta), "consistent_index");
        // If the log in member/wal ends before the database does, etcd has continued in --wal-dir.
        if (Read(inner) is not { } own || own.LastIndex < included)
        {
            RequireSameRestore(member, named, included);
            return named;
        }
        if (Read(named) is not { } other || End(other) == End(own))
            return inner;
        throw new EtcdFileException(
            named, $"holds an etcd log, but {inner} holds another log that matches the database. If {member} was restored or copied since etcd last "
                + $"ran, the log in {named} is outdated: remove the files *.wal in it. "
                + $"Move {inner} away instead only if etcd has run on this same database with that --wal-dir.");
    }

    // Checks that the log in --wal-dir belongs to this restore. A restore writes a snapshot with term 1 at the database's last index, and records it
    // in its log.
    private static void RequireSameRestore(string member, string named, ulong included)
    {
        string snapshot = Path.Combine(member, "snap", string.Create(CultureInfo.InvariantCulture, $"{1:x16}-{included:x16}.snap"));
        if (File.Exists(snapshot) && Read(named) is { } log && log.LastIndex > included && !log.Snapshots.Contains((included, 1UL)))
        {
            throw new EtcdFileException(
                named, $"holds a log that was not written by the restore of {member}; "
                    + "specify the --wal-dir that the restore used, or remove the files *.wal in this directory and restore again. "
                    + "Only if etcd has run on this database with this log, start etcd again and stop it gracefully.");
        }
    }

    private static EtcdLog? Read(string folder) => EtcdLog.Exists(folder) ? EtcdLog.Read(folder, static _ => false) : null;

    private static (ulong, ulong, ulong, ulong, HardState) End(EtcdLog log) => (log.ClusterId, log.NodeId, log.LastIndex, log.LastTerm, log.State);
}
