using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// An ordered map of bytes in one file, without versions. It allows one writer and any number of snapshot readers. A transaction is visible when it
/// is committed, and durable after the next checkpoint or <see cref="Dispose"/>.
/// </summary>
public sealed class BTreeStore : IDisposable
{
    /// <summary>Name of the file in its directory.</summary>
    public const string FileName = "tree.db";

    internal const int TreeId = 0;

    private const long ReserveBytesDefault = 4L << 20;

    private BTreeStore(TreeStore store) => TreeStore = store;

    /// <summary>Longest key in bytes: 32 KiB.</summary>
    public const int KeyBytesMax = 32 << 10;

    /// <summary>Longest value in bytes: 1 GiB.</summary>
    public const int ValueBytesMax = 1 << 30;

    /// <summary>The number of entries.</summary>
    public long Count => TreeStore.CurrentState.Trees[TreeId].EntryCount;

    /// <summary>The number of bytes put since the last completed checkpoint began.</summary>
    public long BytesSinceCheckpoint => TreeStore.PendingReplayCost.KeyAndValueBytesPut;

    /// <summary>Bytes of the file up to its last used page.</summary>
    public long FileBytes => TreeStore.File.OffsetOf(TreeStore.FreeList.PageCount);

    internal TreeStore TreeStore { get; }

    /// <summary>Opens the store in a directory, and creates an empty store if there is none.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="pageSizeBytes">Bytes per page of a new file: a power of two from 1024 to 32768; default 4096.</param>
    /// <param name="cacheBytes">The size of the page cache, in bytes of native memory; default 256 MiB.</param>
    /// <param name="reserveBytes">
    /// File space in bytes that is reserved for deletions, shrinking and checkpoints, so that you can recover from a full disk. Default 4 MiB; 0 for
    /// none. If it is too small, deletions also fail on a full disk.
    /// </param>
    /// <exception cref="StorageLockedException">The store is already open, or another process has locked the directory.</exception>
    /// <remarks>An <see cref="OsDirectory"/> is locked against other processes until the store is disposed.</remarks>
    public static BTreeStore Open(IStorageDirectory directory, int pageSizeBytes = 4096, long cacheBytes = 256L << 20,
        long reserveBytes = ReserveBytesDefault)
    {
        ArgumentNullException.ThrowIfNull(directory);
        ArgumentOutOfRangeException.ThrowIfNegative(reserveBytes);
        if (pageSizeBytes is < PageFile.PageSizeMin or > PageFile.PageSizeMax || !int.IsPow2(pageSizeBytes))
            throw new ArgumentOutOfRangeException(nameof(pageSizeBytes), pageSizeBytes, "The page size must be a power of two from 1024 to 32768.");
        return DirectoryLock.OpenLocked(directory, DirectoryUse.Tree, directoryLock =>
        {
            TreeStore store = TreeStore.Open(directory, FileName, pageSizeBytes, cacheBytes, reserveBytes);
            store.Guard(directoryLock);
            return new BTreeStore(store);
        });
    }

    /// <summary>Begins a write transaction, after the previous one has ended.</summary>
    public BTreeWriteTransaction BeginWrite() => TreeStore.HandToApplication(new BTreeWriteTransaction(TreeStore));

    /// <summary>Begins a bulk load into the empty store, after the previous write transaction has ended.</summary>
    /// <exception cref="InvalidOperationException">The store has entries.</exception>
    public BTreeBulkLoad BeginBulkLoad() => TreeStore.HandToApplication(new BTreeBulkLoad(TreeStore));

    /// <summary>Begins a read transaction, which is a snapshot of the committed data.</summary>
    public BTreeReadTransaction BeginRead() => new(TreeStore);

    /// <summary>Makes everything committed durable.</summary>
    /// <exception cref="StorageFullException">The disk is full. The previous checkpoint is intact, and you can retry.</exception>
    public void Checkpoint() => TreeStore.Checkpoint();

    /// <summary>Whether you should call <see cref="ShrinkStep"/>. It is true if a sixteenth of the file, and more than 64 pages, are free.</summary>
    public bool ShrinkDue => TreeStore.Shrinker.IsDue;

    /// <summary>Moves pages from the end of the file to free space. The file is truncated at the next checkpoint.</summary>
    /// <param name="pagesMax">The maximum number of pages to move.</param>
    /// <returns>Whether there is more work to do.</returns>
    public bool ShrinkStep(int pagesMax = 256)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(pagesMax);
        TreeTransaction transaction = TreeStore.BeginWrite();
        try
        {
            bool hasMore = TreeStore.Shrinker.Step(transaction, pagesMax);
            TreeStore.Commit(transaction);
            return hasMore;
        }
        catch
        {
            TreeStore.Rollback(transaction);
            throw;
        }
    }

    internal static void ValidateKeyAndValueSize(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.Length > KeyBytesMax)
            throw new ArgumentException($"The key has {key.Length} bytes, but the limit is {KeyBytesMax} bytes.", nameof(key));
        if (value.Length > ValueBytesMax)
            throw new ArgumentException($"The value has {value.Length} bytes, but the limit is {ValueBytesMax} bytes.", nameof(value));
    }

    /// <summary>Makes everything committed durable, and closes the store. If a flush has failed earlier, it only closes the store.</summary>
    /// <exception cref="StorageException">The checkpoint failed, so the commits since the last one may be lost. The store is closed.</exception>
    /// <exception cref="InvalidOperationException">A write transaction did not end within 3 seconds. The store stays open.</exception>
    public void Dispose()
    {
        TreeStore.WriteLock.WaitForApplication(ofAnyThread: true);
        TreeStore.Dispose();
    }
}
