using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Etcd;
using RaftKv.EtcdFiles;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Cli.Takeover;

/// <summary>Determines whether the etcd files next to a store have changed since their takeover. It modifies nothing.</summary>
internal static class EtcdFileChangeDetector
{
    // The maximum spread of modification times that copying a directory causes, unless the directory is very large.
    private static readonly TimeSpan TimestampTolerance = TimeSpan.FromMinutes(1);

    /// <summary>Whether etcd files exist that may be newer than the store.</summary>
    public static bool MayBeNewerThanStore(string dataDirectory, string? logDirectory) =>
        PathProbe.FileExists(DataDirectoryLayout.EtcdDatabasePath(dataDirectory)) && GetOriginIfFilesUnchanged(dataDirectory, logDirectory) is null;

    /// <summary>Returns the origin to record if the store was built from these files, otherwise null.</summary>
    /// <exception cref="IOException">It cannot be determined.</exception>
    public static EtcdOrigin? GetOriginIfFilesUnchanged(string dataDirectory, string? logDirectory)
    {
        if (EtcdOrigin.Read(DataDirectoryLayout.StorePath(dataDirectory)) is { } recordedOrigin)
            return recordedOrigin.WithFileTimeIfUnchanged(dataDirectory);
        return DataDirectoryLayout.FindLegacyStorePath(dataDirectory) is { } storePath
            && DataDirectoryLayout.FindLegacyIdentityPath(dataDirectory) is { } identityPath
            ? InferOriginOfLegacyStore(dataDirectory, logDirectory, storePath, identityPath)
            : null;
    }

    // Handles a store in the old layout, which has no origin record. The store's content can prove that it was built from other etcd files.
    // Modification times are only a hint.
    private static EtcdOrigin? InferOriginOfLegacyStore(string dataDirectory, string? logDirectory, string storePath, string identityFile)
    {
        bool isModified = IsModifiedAfterTakeover(
            DataDirectoryLayout.EtcdDatabasePath(dataDirectory), storePath, File.GetLastWriteTimeUtc(identityFile));
        EtcdDirectory etcdDirectory;
        try
        {
            etcdDirectory = EtcdDirectory.Open(dataDirectory, logDirectory);
        }
        catch (EtcdFileException) when (!isModified)
        {
            return EtcdOrigin.FromCurrentFiles(dataDirectory, null, null);        // Some files were removed, or --wal-dir is no longer given.
        }
        using (etcdDirectory)
        {
            MemberIdentity identity = MemberIdentityFile.Read(dataDirectory)!;
            // A takeover starts the store's log after the last entry that etcd knew to be committed.
            ulong? indexBeforeFirstEntry = ReadIndexBeforeFirstEntry(storePath);
            if (identity.Joined || identity.NodeId != EtcdIds.Node(etcdDirectory.Log.NodeId).Value || indexBeforeFirstEntry < etcdDirectory.Known
                || indexBeforeFirstEntry > etcdDirectory.Log.LastIndex)
                return null;
            string? backupFingerprint = EtcdOrigin.GetBackupFingerprint(etcdDirectory);
            if (!isModified || (backupFingerprint is null && indexBeforeFirstEntry == etcdDirectory.Log.LastIndex))
                return EtcdOrigin.FromCurrentFiles(dataDirectory, backupFingerprint, null);
            return backupFingerprint is null ? null : throw new IOException(
                $"{DataDirectoryLayout.MemberFolderPath(dataDirectory)} holds a restored backup that was written or copied after "
                + $"{storePath} was created. To serve the backup, move {storePath} out of {dataDirectory}; to keep the current store, "
                + "run raftkv discard-etcd --force.");
        }
    }

    // Whether the database was modified after the takeover. Copying a directory resets the modification times, so they are trusted only if the store
    // has files from both before and after the takeover. Otherwise the database must be newer by more than TimestampTolerance.
    private static bool IsModifiedAfterTakeover(string databasePath, string storePath, DateTime takeoverTime)
    {
        DateTime[] writeTimes = [.. Directory.GetFiles(storePath, "*", SearchOption.AllDirectories).Select(File.GetLastWriteTimeUtc)];
        bool areTimesReliable = writeTimes.Any(time => time < takeoverTime) && writeTimes.Any(time => time > takeoverTime);
        return File.GetLastWriteTimeUtc(databasePath) - takeoverTime > (areTimesReliable ? TimeSpan.Zero : TimestampTolerance);
    }

    // Returns the index just before the first entry of the store's log, or null if the first segment is gone.
    private static ulong? ReadIndexBeforeFirstEntry(string storePath)
    {
        const string FirstSegmentName = "0000000000000000001.wal";
        using IStorageDirectory? log = OsDirectory.OpenExisting(Path.Combine(storePath, "wal"));
        try
        {
            WalRecordInfo? firstRecord = log?.Exists(FirstSegmentName) == true
                ? WalInspector.Records(log, FirstSegmentName).FirstOrDefault(record => record.Type is "Entry" or "Release")
                : null;
            return firstRecord is null ? null : (ulong)(firstRecord.Type == "Entry" ? firstRecord.Index - 1 : firstRecord.Index);
        }
        catch (Storage.StorageCorruptException)
        {
            return null;        // The member repairs its log from the other members.
        }
    }
}
