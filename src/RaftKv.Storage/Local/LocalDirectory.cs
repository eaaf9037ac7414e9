using System.Buffers.Binary;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Creates the files of a local store, and verifies that a directory has all of them (docs/format.md).</summary>
internal static class LocalDirectory
{
    public const string MarkerFileName = "local-store";
    public const string RestoreAdvice = "Restore the whole directory from a backup.";
    public const long LogGroup = 0;

    // Exists from the first step of a creation to the last. Without it, an interrupted creation would look like a store that has lost its marker.
    private const string CreationFileName = MarkerFileName + ".new";
    private const string MemberIdentityFileName = "identity";
    private const int FormatVersion = 1;
    private const int MarkerBytes = 16;

    private static readonly string[] ClusterFolderNames = [DataDirectoryNames.LogFolder, DataDirectoryNames.StoreFolder, "member"];

    private static ReadOnlySpan<byte> Magic => "RAFTKVLS"u8;

    private static ReadOnlySpan<byte> LogIdentityBlobName => "log"u8;

    /// <summary>Rejects the directory of a member or a server before it is locked, where an empty new store would look like lost data.</summary>
    public static void ThrowIfClusterData(IStorageDirectory directory)
    {
        if (directory.Exists(MarkerFileName))
            return;
        if (directory.Exists(MemberIdentityFileName) || ClusterFolderNames.Any(name => Directory.Exists(Path.Join(directory.Path, name))))
        {
            throw new StorageIoException(
                $"{directory.Path} holds the data of a RaftKv member or server, which a LocalStore cannot open. Use another directory.");
        }
    }

    /// <summary>Verifies the files of a locked directory, or creates them if it holds no store.</summary>
    public static void VerifyOrCreate(IStorageDirectory directory, LocalStoreOptions options)
    {
        if (!directory.Exists(MarkerFileName))
            Create(directory, options);
        VerifyMarker(directory);
        if (!directory.Exists(MvccStore.FileName))
            throw Damaged(directory, MvccStore.FileName, "the file is missing");
        if (!WalInspector.HasLog(directory))
            throw Damaged(directory, "*.wal", "the log is missing");
        MvccStore.FlushIfExists(directory);
    }

    /// <summary>Verifies that the log belongs to the store, and continues it without a gap.</summary>
    public static void VerifyLogContinuesStore(IStorageDirectory directory, WriteAheadLog log, MvccStore store)
    {
        using MvccReadTransaction snapshot = store.BeginRead();
        if (!snapshot.GetBlob(LogIdentityBlobName).AsSpan().SequenceEqual(EncodeIdentity(log)))
            throw Damaged(directory, MvccStore.FileName, "the file and the log belong to different stores");
        (long first, long last, long durable) = (log.FirstIndex(LogGroup), log.LastIndex(LogGroup), store.Durable.Index);
        if (first > durable + 1 || last < durable)
            throw Damaged(directory, MvccStore.FileName, $"the file ends with commit {durable}, but the log has commits {first} to {last}");
    }

    public static StorageCorruptException Damaged(IStorageDirectory directory, string name, string what) =>
        new(Path.Join(directory.Path, name), 0, $"{what}. {RestoreAdvice}");

    private static bool IsDataFile(string name) => name == MvccStore.FileName || WalSegmentHeader.TryParseFileName(name, out _);

    private static void Create(IStorageDirectory directory, LocalStoreOptions options)
    {
        if (!directory.Exists(CreationFileName))
        {
            if (directory.List().FirstOrDefault(IsDataFile) is { } name)
            {
                throw Damaged(directory, MarkerFileName, $"the file is missing, but {name} exists. If the directory belongs to an MvccStore or a "
                    + "WriteAheadLog, use another one. Otherwise the store has lost a file");
            }
            directory.Create(CreationFileName).Dispose();
        }
        directory.DeleteMatchingDurably(IsDataFile);
        CreateLogAndStore(directory, options);
        using (IStorageFile marker = directory.Open(CreationFileName))
        {
            marker.Write(0, EncodeMarker(FormatVersion));
            marker.Flush();
        }
        AtomicFileWriter.RenameDurably(directory, CreationFileName, MarkerFileName, overwrite: false);
    }

    private static void CreateLogAndStore(IStorageDirectory directory, LocalStoreOptions options)
    {
        using WriteAheadLog log = WriteAheadLog.Open(directory, options.ToWalOptions());
        // A log without records would be indistinguishable from one that is still being created.
        WalBatch firstRecord = new();
        firstRecord.SetState(LogGroup, Magic);
        log.Append(firstRecord);
        using MvccStore store = MvccStore.Open(directory, options.ToMvccOptions());
        using (MvccWriteTransaction transaction = store.BeginWrite())
        {
            // The format is fixed, because a newer one would need a new version of the marker.
            transaction.RaiseFormat(StoreFormatVersion.PackedValues);
            transaction.PutBlob(LogIdentityBlobName, EncodeIdentity(log));
            transaction.Commit(default);
        }
        store.Checkpoint();
    }

    private static void VerifyMarker(IStorageDirectory directory)
    {
        using IStorageFile file = directory.Open(MarkerFileName);
        byte[] marker = new byte[MarkerBytes];
        if (file.Length >= MarkerBytes)
            file.ReadExactly(0, marker);
        int version = BinaryPrimitives.ReadInt32LittleEndian(marker.AsSpan(Magic.Length));
        if (!marker.AsSpan().SequenceEqual(EncodeMarker(version)))
            throw Damaged(directory, MarkerFileName, "the file is damaged");
        if (version != FormatVersion)
        {
            throw new StorageIoException(
                $"{directory.Path} holds a local store of format {version}, but this release supports only format {FormatVersion}. Upgrade RaftKv.");
        }
    }

    private static byte[] EncodeMarker(int version)
    {
        byte[] marker = new byte[MarkerBytes];
        Magic.CopyTo(marker);
        BinaryPrimitives.WriteInt32LittleEndian(marker.AsSpan(Magic.Length), version);
        BinaryPrimitives.WriteUInt32LittleEndian(marker.AsSpan(^sizeof(uint)..), Crc32C.Compute(marker.AsSpan(..^sizeof(uint))));
        return marker;
    }

    private static byte[] EncodeIdentity(WriteAheadLog log)
    {
        byte[] identity = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(identity, log.Identity);
        return identity;
    }
}
