using System.Buffers.Binary;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Creates the files of a local store, and verifies that a directory has all of them (docs/format.md).</summary>
internal static class LocalDirectory
{
    public const string MarkerFileName = "local-store";
    public const string RepairAdvice = "Restore a backup, or copy the readable data to a new directory with raftkv salvage.";
    public const long LogGroup = 0;

    /// <summary>Exists from the first step of a backup or salvage to the last, in the directory that receives the copy.</summary>
    public const string CopyFileName = MarkerFileName + ".copy";

    // Exists from the first step of a creation to the last. Without it, an interrupted creation would look like a store that has lost its marker.
    private const string CreationFileName = MarkerFileName + ".new";
    private const string MemberIdentityFileName = "identity";
    private const int FormatVersion = 1;
    private const int MarkerBytes = 16;

    private static readonly string[] ClusterFolderNames = [DataDirectoryNames.LogFolder, DataDirectoryNames.StoreFolder, "member"];

    /// <summary>Begins the marker, and is the state of the log's group.</summary>
    public static ReadOnlySpan<byte> Magic => "RAFTKVLS"u8;

    public static ReadOnlySpan<byte> LogIdentityBlobName => "log"u8;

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

    /// <summary>Keeps writers out. A reader must not create the lock file.</summary>
    public static IDisposable LockForReading(IStorageDirectory directory) =>
        directory is OsDirectory ? DirectoryLock.Acquire(directory.Path, DirectoryUse.Reader, createsFile: false) : directory.Lock();

    /// <summary>Whether the directory has a store's marker. It throws if there are only other parts of a store.</summary>
    public static bool HasStore(IStorageDirectory directory)
    {
        if (directory.Exists(MarkerFileName))
            return true;
        ThrowIfUnfinishedCopy(directory);
        if (!directory.Exists(CreationFileName) && directory.List().FirstOrDefault(IsDataFile) is { } name)
        {
            throw new StorageCorruptException(MarkerFileName, 0, $"the file is missing, but {name} exists. If the directory belongs to an MvccStore "
                + "or a WriteAheadLog, use another one. Otherwise the store has lost a file");
        }
        return false;
    }

    public static void ThrowIfUnfinishedCopy(IStorageDirectory directory)
    {
        if (directory.Exists(CopyFileName) && !directory.Exists(MarkerFileName))
            throw new StorageIoException($"{directory.Path} holds a backup or salvage that did not finish. Repeat it, or use another copy.");
    }

    public static StorageIoException NoStore(string path) => new(
        $"{path} holds no LocalStore. Correct the path. To create a store, open it with {nameof(LocalStoreOptions.CreateIfMissing)} and without "
        + $"{nameof(LocalStoreOptions.ReadOnly)}.");

    /// <summary>Verifies the files of a locked directory, or creates them if it holds no store.</summary>
    public static void VerifyOrCreate(IStorageDirectory directory, LocalStoreOptions options)
    {
        if (!HasStore(directory))
            Create(directory, options);
        VerifyFiles(directory);
        MvccStore.FlushIfExists(directory);
    }

    public static void VerifyFiles(IStorageDirectory directory)
    {
        if (!HasIntactMarker(directory))
            throw new StorageCorruptException(MarkerFileName, 0, $"the file is {(directory.Exists(MarkerFileName) ? "damaged" : "missing")}");
        if (!directory.Exists(MvccStore.FileName))
            throw new StorageCorruptException(MvccStore.FileName, 0, "the file is missing");
        if (!WalInspector.HasLog(directory))
            throw MissingLog();
    }

    public static StorageCorruptException MissingLog() => new("*.wal", 0, "the log is missing");

    /// <summary>Adds the directory and the remedy to an error that names only a file.</summary>
    public static StorageCorruptException WithAdvice(string path, StorageCorruptException error) =>
        new(Path.Join(path, error.File), error.Offset, $"{error.What}. {RepairAdvice}");

    public static bool IsDataFile(string name) => name == MvccStore.FileName || WalSegmentHeader.TryParseFileName(name, out _);

    /// <summary>Gives a copied store file an empty log and its marker, which leaves the directory as a closed store does.</summary>
    public static void CompleteCopy(IStorageDirectory directory, LocalStoreOptions options)
    {
        CreateLogAndStore(directory, options, isCopy: true);
        WriteMarker(directory, CopyFileName);
    }

    /// <exception cref="StorageIoException">The marker is intact, but has a newer format.</exception>
    public static bool HasIntactMarker(IStorageDirectory directory)
    {
        if (!directory.Exists(MarkerFileName))
            return false;
        using IStorageFile file = directory.Open(MarkerFileName);
        byte[] marker = new byte[MarkerBytes];
        if (file.Length >= MarkerBytes)
            file.ReadExactly(0, marker);
        int version = BinaryPrimitives.ReadInt32LittleEndian(marker.AsSpan(Magic.Length));
        if (!marker.AsSpan().SequenceEqual(EncodeMarker(version)))
            return false;
        if (version != FormatVersion)
        {
            throw new StorageIoException(
                $"{directory.Path} holds a local store of format {version}, but this release supports only format {FormatVersion}. Upgrade RaftKv.");
        }
        return true;
    }

    private static void Create(IStorageDirectory directory, LocalStoreOptions options)
    {
        if (!directory.Exists(CreationFileName))
            directory.Create(CreationFileName).Dispose();
        directory.DeleteMatchingDurably(IsDataFile);
        CreateLogAndStore(directory, options, isCopy: false);
        WriteMarker(directory, CreationFileName);
    }

    private static void CreateLogAndStore(IStorageDirectory directory, LocalStoreOptions options, bool isCopy)
    {
        using WriteAheadLog log = WriteAheadLog.OpenUnguarded(directory, options.ToWalOptions());
        // A log without records would be indistinguishable from one that is still being created.
        WalBatch firstRecord = new();
        firstRecord.SetState(LogGroup, Magic);
        log.Append(firstRecord);
        using MvccStore store = MvccStore.OpenUnguarded(directory, options.ToMvccOptions());
        using (MvccWriteTransaction transaction = store.BeginWrite())
        {
            // The format is fixed, because a newer one would need a new version of the marker.
            transaction.RaiseFormat(StoreFormatVersion.PackedValues);
            transaction.PutBlob(LogIdentityBlobName, EncodeIdentity(log));
            transaction.Commit(store.Applied with { Index = 0 });
        }
        store.Checkpoint();
        if (!isCopy)
            return;
        LocalCheckpoint.Repeat(store);
        log.BuiltInLog!.Shrink();
    }

    private static void WriteMarker(IStorageDirectory directory, string temporaryName)
    {
        using (IStorageFile marker = directory.Open(temporaryName))
        {
            marker.Write(0, EncodeMarker(FormatVersion));
            marker.Flush();
        }
        AtomicFileWriter.RenameDurably(directory, temporaryName, MarkerFileName, overwrite: false);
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
