using RaftKv.Node.Persistence;
using RaftKv.Storage.Disk;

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

    /// <summary>Says what is missing, and what to do.</summary>
    public static string DescribeLoss(IStorageDirectory root, IStorageDirectory logFolder) =>
        $"The log of the member in {root.Path} is missing: {logFolder.Path} holds no log segments (*.wal), although the member has run before. "
        + NodeErrorFactory.LostFilesAdvice;

    /// <summary>Whether the data directory once had a log.</summary>
    public static bool WasLogCreated(IStorageDirectory root)
    {
        if (root.Exists(MarkerFileName))
            return true;
        if (IdentityFile.Read(root) is not { } identity)
            return false;
        // A separate location is recorded only once it holds a log.
        if (identity.ExternalLogLocation is not null)
            return true;
        using IStorageDirectory stateFolder = StateFileLocator.OpenFolderForReading(root, default);
        return stateFolder.List().Count > 0;
    }
}
