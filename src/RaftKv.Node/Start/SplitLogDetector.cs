using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Finds the other part of a log whose manual move was interrupted. A start would delete that part, or repair the log without it.</summary>
/// <remarks>
/// Besides the configured folder, a member knows two: <c>wal</c>, and the one that its identity records. A folder is harmless only if the configured
/// one has all its bytes. Names alone do not show that, because a move between disks can leave half a file.
/// </remarks>
internal static class SplitLogDetector
{
    private const int BufferBytes = 256 * 1024;

    /// <summary>Returns the path of a folder with log files that the configured folder lacks, or null. It writes nothing.</summary>
    /// <param name="root">The data directory.</param>
    /// <param name="identity">The data directory's identity, or null.</param>
    /// <param name="logFolder">The configured folder.</param>
    /// <param name="isDefaultLocation">Whether that is <c>wal</c>.</param>
    public static string? FindOtherPart(IStorageDirectory root, NodeIdentity? identity, IStorageDirectory logFolder, bool isDefaultLocation)
    {
        // While the identity records no other folder, the log in wal is the valid one.
        if (identity?.ExternalLogLocation is not { } recorded)
            return null;
        if (!isDefaultLocation)
        {
            using IStorageDirectory defaultFolder = root.OpenDirectory(LogDirectory.DefaultFolderName);
            if (!IsLeftoverOrLink(defaultFolder, logFolder))
                return defaultFolder.Path;
        }
        if (recorded.Path == logFolder.Path)
            return null;
        using IStorageDirectory recordedFolder = LogDirectory.OpenForReading(root, recorded.Path);
        return IsOwnedBy(recordedFolder, root, identity) && !IsContainedIn(recordedFolder, logFolder) ? recordedFolder.Path : null;
    }

    // The member's own move leaves no owner file in wal. A copy with one is never deleted, so it would become outdated and still look valid.
    private static bool IsLeftoverOrLink(IStorageDirectory defaultFolder, IStorageDirectory logFolder) => LogOwnerFile.Read(defaultFolder) is null
        ? IsContainedIn(defaultFolder, logFolder)
        : defaultFolder is OsDirectory && FileIdentity.Find(defaultFolder.Path) == FileIdentity.Find(logFolder.Path)
            && defaultFolder.List().All(logFolder.Exists);

    // The owner file may have been moved already. If the data directory is a copy, the recorded folder stays with the original.
    private static bool IsOwnedBy(IStorageDirectory folder, IStorageDirectory root, NodeIdentity identity)
    {
        if (LogOwnerFile.Read(folder) is not { } owner)
            return true;
        if (owner.Incarnation != identity.Incarnation || owner.DataDirectory == root.Path)
            return owner.Incarnation == identity.Incarnation;
        using IStorageDirectory original = LogDirectory.OpenForReading(root, owner.DataDirectory);
        return !original.Exists(IdentityFile.FileName);
    }

    private static bool IsContainedIn(IStorageDirectory part, IStorageDirectory whole) =>
        Array.TrueForAll(LogDirectory.ListLogFiles(part), name => whole.Exists(name) && IsPrefix(part, whole, name));

    private static bool IsPrefix(IStorageDirectory part, IStorageDirectory whole, string name)
    {
        using IStorageFile partFile = part.Open(name);
        using IStorageFile wholeFile = whole.Open(name);
        if (partFile.Length > wholeFile.Length)
            return false;
        (byte[] partBytes, byte[] wholeBytes) = (new byte[BufferBytes], new byte[BufferBytes]);
        for (long offset = 0; offset < partFile.Length; offset += BufferBytes)
        {
            int count = (int)Math.Min(BufferBytes, partFile.Length - offset);
            partFile.ReadExactly(offset, partBytes.AsSpan(0, count));
            wholeFile.ReadExactly(offset, wholeBytes.AsSpan(0, count));
            if (!partBytes.AsSpan(0, count).SequenceEqual(wholeBytes.AsSpan(0, count)))
                return false;
        }
        return true;
    }
}
