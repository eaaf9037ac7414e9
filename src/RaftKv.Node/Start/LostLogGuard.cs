using RaftKv.Node.Persistence;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>Keeps a member whose log was deleted or emptied from starting as if it were new.</summary>
/// <remarks>
/// The identity does not prove that there was a log, because it is written first. The file <c>log.created</c> does: it is written after the log is
/// durable, and before anything is acknowledged. Earlier releases did not write it, so the state machine's files count as proof too.
/// Tests: LostFileTests.
/// </remarks>
internal static class LostLogGuard
{
    public const string MarkerFileName = "log.created";

    /// <summary>Records that the data directory has a durable log.</summary>
    public static void RecordLogCreated(IStorageDirectory root) => _ = MarkerFile.TryCreate(root, MarkerFileName);

    /// <summary>Whether the data directory once had a log, and the log's folder holds none.</summary>
    public static bool IsLogLost(IStorageDirectory root, IStorageDirectory logFolder) => !WalInspector.HasLog(logFolder) && WasLogCreated(root);

    /// <summary>Treats a lost log like an unreadable one, so that its groups wait to be readmitted. Does nothing if the log is not lost.</summary>
    /// <param name="root">The data directory.</param>
    /// <param name="logFolder">The folder in which the log was last.</param>
    /// <param name="peerCount">The number of other members. Fewer than two could not readmit this member.</param>
    /// <exception cref="RaftKvException">The log is lost, and cannot be repaired. Nothing was changed.</exception>
    public static void PrepareRepairOrThrow(IStorageDirectory root, IStorageDirectory logFolder, int peerCount)
    {
        if (!IsLogLost(root, logFolder))
            return;
        if (peerCount < 2)
            throw RaftGroupLog.DamagedLogError(DescribeLoss(root, logFolder));
        MarkerFile.Create(logFolder, OpenedLog.LostLogFileName);
    }

    /// <summary>Says what is missing, and what to do.</summary>
    public static string DescribeLoss(IStorageDirectory root, IStorageDirectory logFolder) =>
        $"The log of the member in {root.Path} is missing: {logFolder.Path} holds no log segments (*.wal), although the member has run before. "
        + NodeErrorFactory.LostFilesAdvice;

    private static bool WasLogCreated(IStorageDirectory root)
    {
        if (root.Exists(MarkerFileName))
            return true;
        if (IdentityFile.Read(root) is not { } identity)
            return false;
        // A separate location is recorded only once it holds a log.
        if (identity.ExternalLogLocation is not null)
            return true;
        using IStorageDirectory stateFolder = root.OpenDirectory(DataDirectoryNames.StoreFolder);
        return stateFolder.List().Count > 0;
    }
}
