using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Inspects a store that is not open, without changing it.</summary>
/// <remarks>If the file is a compressed backup, each call first decompresses it into the system's temporary folder.</remarks>
internal static class StoreInspector
{
    private const long CacheBytes = 16L << 20;

    /// <summary>Summarizes the last checkpoint. It reads only the file's header and the free list.</summary>
    /// <param name="directory">The directory that contains <c>store.db</c>. Lock it during the call.</param>
    /// <exception cref="StorageCorruptException">No checkpoint is valid, or its list of free pages is damaged.</exception>
    /// <exception cref="ArgumentException">The directory holds no store.</exception>
    public static StoreInspection Inspect(IStorageDirectory directory)
    {
        using UncompressedStoreDirectory uncompressedDirectory = OpenUncompressed(directory, onDamage: null);
        using TreeStore store = TreeStore.OpenExisting(uncompressedDirectory.StoreDirectory, MvccStore.FileName, CacheBytes);
        MetaPage meta = store.LastCheckpoint;
        long[] metaFields = meta.MetaFields;
        return new StoreInspection(
            meta.PageSizeBytes, meta.CheckpointSequence, metaFields[MvccMetaFieldIndex.RevisionMinusOne] + 1,
            metaFields[MvccMetaFieldIndex.CompactedRevision],
            new StorePosition(metaFields[MvccMetaFieldIndex.AppliedTerm], metaFields[MvccMetaFieldIndex.AppliedIndex]),
            meta.Trees[MvccTreeId.Keys].EntryCount,
            meta.Trees[MvccTreeId.History].EntryCount + metaFields[MvccMetaFieldIndex.EmbeddedVersionCount],
            store.File.OffsetOf(meta.PageCount), store.File.OffsetOf(store.FreeList.FreeCount));
    }

    /// <summary>
    /// Verifies every page in use: checksums, key order, and that each page is either used once or free. For an open store, use
    /// <see cref="MvccStore.Check"/>.
    /// </summary>
    /// <param name="directory">The directory that contains <c>store.db</c>. Lock it during the call.</param>
    /// <param name="progress">Called periodically. May be null.</param>
    /// <exception cref="StorageCorruptException">No checkpoint is valid, or its list of free pages is damaged.</exception>
    /// <exception cref="ArgumentException">The directory holds no store.</exception>
    public static CheckReport Check(IStorageDirectory directory, Action<StoreProgress>? progress = null)
    {
        List<string> damageMessages = [];
        using UncompressedStoreDirectory uncompressedDirectory = OpenUncompressed(directory, (damage, _) => damageMessages.Add(damage.Message));
        using TreeStore store = TreeStore.OpenExisting(uncompressedDirectory.StoreDirectory, MvccStore.FileName, CacheBytes);
        CheckReport report = new StoreIntegrityChecker(store, progress).Run();
        return new CheckReport(
            [.. damageMessages.Take(TreeChecker.DefectsMax), .. report.Defects], report.PagesReachable, report.PagesFree, report.Pages);
    }

    private static UncompressedStoreDirectory OpenUncompressed(IStorageDirectory directory, Action<StorageCorruptException, int>? onDamage)
    {
        ArgumentNullException.ThrowIfNull(directory);
        if (!directory.Exists(MvccStore.FileName))
            throw new ArgumentException($"{directory.Path} holds no {MvccStore.FileName}.", nameof(directory));
        return UncompressedStoreDirectory.Open(directory, onDamage);
    }
}
