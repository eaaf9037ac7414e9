using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>Writes the directory of a backup or a salvage. It opens only when it is complete, and until then the copy can be repeated.</summary>
internal static class LocalCopyWriter
{
    private const int ChunkBytes = 1 << 20;

    /// <summary>Copies a running store, and returns the revision of the copy.</summary>
    public static long Backup(MvccStore store, IStorageDirectory target, LocalStoreOptions options, CancellationToken cancellationToken) =>
        Write(target, options, () =>
        {
            if (!options.ReadOnly)
                store.Checkpoint();
            using StoreBackup backup = store.BeginBackup();
            using StoreRestore restore = StoreRestore.Begin(target, backup.Length);
            byte[] buffer = new byte[Math.Min(ChunkBytes, backup.Length)];
            for (long offset = 0; offset < backup.Length; offset += buffer.Length)
            {
                cancellationToken.ThrowIfCancellationRequested();
                Span<byte> chunk = buffer.AsSpan(0, (int)Math.Min(buffer.Length, backup.Length - offset));
                backup.Read(offset, chunk);
                restore.Write(offset, chunk);
            }
            try
            {
                restore.Complete();
                return backup.Revision;
            }
            catch (StorageCorruptException error)
            {
                throw new StorageCorruptException(Path.Join(target.Path, error.File), error.Offset,
                    $"{error.What}. Keep your earlier backups, and check the store. If it is damaged too, use raftkv salvage.");
            }
        });

    /// <summary>Makes a store of the file that a function durably writes to the target.</summary>
    public static T Write<T>(IStorageDirectory target, LocalStoreOptions options, Func<T> writeStoreFile)
    {
        // The first check keeps the lock file out of a directory that is refused. The second covers a copy that has finished since.
        ThrowIfOccupied(target);
        using IDisposable targetLock = target.Lock();
        ThrowIfOccupied(target);
        if (!target.Exists(LocalDirectory.CopyFileName))
            target.Create(LocalDirectory.CopyFileName).Dispose();
        target.DeleteMatchingDurably(IsPartOfCopy);
        try
        {
            T result = writeStoreFile();
            LocalDirectory.CompleteCopy(
                target, new() { RunsInline = true, CacheBytes = 1 << 20, SegmentBytes = options.SegmentBytes, LogIdentity = options.LogIdentity });
            return result;
        }
        catch (Exception error) when (error is StorageFullException or StorageCorruptException or OperationCanceledException)
        {
            // The useless copy may be filling the disk of the store itself.
            target.DeleteMatchingDurably(IsPartOfCopy);
            throw;
        }
    }

    private static bool IsPartOfCopy(string name) =>
        LocalDirectory.IsDataFile(name) || name.StartsWith(MvccStore.FileName + ".", StringComparison.Ordinal);

    private static void ThrowIfOccupied(IStorageDirectory target)
    {
        LocalDirectory.ThrowIfClusterData(target);
        bool isUnfinishedCopy = target.Exists(LocalDirectory.CopyFileName) && !target.Exists(LocalDirectory.MarkerFileName);
        if (!isUnfinishedCopy && target.List().FirstOrDefault(static name => name != DataDirectoryNames.LockFile) is { } file)
            throw new StorageIoException($"Nothing was copied, because {target.Path} already contains {file}. Specify a new or empty directory.");
    }
}
