using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Copies the readable data of a damaged store into a new store, and reports what was lost. Use it only if you have neither a backup nor another
/// member. Data that fails its checksum is omitted.
/// </summary>
/// <remarks>
/// It copies the latest checkpoint whose meta page and roots of keys and values are readable. An older checkpoint may lack pages that have been
/// reused. The revision and lease indexes and the free list are rebuilt, so damage to them loses nothing. Do not use a copy with losses as a member
/// of the old cluster, because the other members have more data.
/// <para>Everything under an unreadable page is lost, and the report gives the number of entries and their key range. A damaged page of large values
/// loses only their entries. A key is dropped if a damaged page might have held its latest version. If any version is lost, the copy is compacted at
/// its latest revision, so that no read returns an older version instead.</para>
/// </remarks>
public static class StoreSalvage
{
    private const string TemporaryName = MvccStore.FileName + ".salvage";

    /// <summary>Copies a store that is not open, without changing it. The copy is created atomically and durably.</summary>
    /// <param name="damaged">The directory that contains the damaged <c>store.db</c>.</param>
    /// <param name="target">The directory for the copy. It must not contain a store.</param>
    /// <param name="progress">
    /// Periodically receives the number of entries read. The count restarts if the history has to be dropped. May be null.
    /// </param>
    /// <exception cref="ArgumentException">The target already contains a store. Nothing was changed.</exception>
    /// <exception cref="StorageCorruptException">Neither meta page is valid, so nothing can be salvaged. Or the new file is damaged too.</exception>
    public static StoreSalvageReport Copy(IStorageDirectory damaged, IStorageDirectory target, Action<StoreProgress>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(damaged);
        ArgumentNullException.ThrowIfNull(target);
        if (target.Exists(MvccStore.FileName))
            throw new ArgumentException($"{target.Path} holds a store already.", nameof(target));
        var initialLosses = new List<StoreSalvageLoss>();
        using UncompressedStoreDirectory expanded = UncompressedStoreDirectory.Open(
            damaged, (damage, tree) => initialLosses.Add(CreateBlockLoss(damage, tree)));
        using IStorageFile file = expanded.Files.Open(MvccStore.FileName);
        bool hasAllVersions = initialLosses.TrueForAll(loss => loss.Part == StoreSalvagePart.Blobs);
        MetaPage meta = ChooseCheckpoint(file, initialLosses);
        var counter = new EntryCounter(meta, progress);
        StoreSalvageReport report = (hasAllVersions ? Copy(file, meta, initialLosses, target, counter, keepsHistory: true) : null)
            ?? Copy(file, meta, initialLosses, target, counter, keepsHistory: false)!;
        TemporaryFile.Commit(target, TemporaryName, MvccStore.FileName, overwrite: false);
        return report;
    }

    // Makes one attempt to copy. Returns null if the history should be kept but a version is lost.
    private static StoreSalvageReport? Copy(IStorageFile file, MetaPage meta, List<StoreSalvageLoss> initialLosses, IStorageDirectory target,
        EntryCounter counter, bool keepsHistory)
    {
        counter.Restart();
        if (target.Exists(TemporaryName))
            target.Delete(TemporaryName);
        List<StoreSalvageLoss> losses = [.. initialLosses];
        var walk = new SalvageTreeWalker(new PageFile(file, meta.PageSizeBytes), losses, meta.Trees[MetaPage.FragmentTree].Root);
        var metaFields = (long[])meta.MetaFields.Clone();
        long revision = metaFields[MvccMetaField.Revision] + 1;
        bool keepsChanges = keepsHistory && MetaPage.VersionOf(metaFields) >= StoreFormat.EmbeddedPreviousVersions;
        using var copy = new SalvagedStoreWriter(target, TemporaryName, meta, rebuildsRevisions: !keepsChanges);
        var buffered = new BufferedVersionSalvager(walk, meta);
        walk.Walk(StoreSalvagePart.Keys, meta.Trees[MvccTreeId.Keys], (key, value, overflowValue) =>
        {
            counter.Add();
            if (buffered.TryTakeNewest(key, ref value))
                copy.PutKey(key, value, overflowValue);
        });
        if (losses.Count > initialLosses.Count)
            BufferedVersionSalvager.RecoverLostKeys(walk.File, meta, losses, copy);
        walk.Walk(StoreSalvagePart.History, meta.Trees[MvccTreeId.History], (key, value, overflowValue) =>
        {
            counter.Add();
            if (keepsHistory || IsDeletionAt(revision, value, overflowValue))
                copy.PutHistory(key, value, overflowValue);
        });
        if (MetaPage.VersionOf(metaFields) >= StoreFormat.EmbeddedPreviousVersions)
        {
            walk.Walk(StoreSalvagePart.Changes, meta.Trees[MvccTreeId.Revisions], (position, value, overflowValue) =>
            {
                counter.Add();
                if (keepsHistory)
                    copy.PutChange(position, value, overflowValue);
            });
        }
        if (keepsHistory && losses.Count > initialLosses.Count)
            return null;
        walk.Walk(StoreSalvagePart.Blobs, meta.Trees[MvccTreeId.Blobs], copy.PutBlob);
        if (!keepsHistory)
        {
            metaFields[MvccMetaField.CompactedRevision] = metaFields[MvccMetaField.SweptRevision] = revision;
            metaFields[MvccMetaField.EmbeddedVersionCount] = 0;
        }
        long keys = copy.KeyCount;
        CheckReport check = copy.Complete(metaFields);
        if (!check.IsClean)
            throw new StorageCorruptException(TemporaryName, 0, $"the new file is damaged: {check.Defects[0]}");
        var position = new StorePosition(metaFields[MvccMetaField.AppliedTerm], metaFields[MvccMetaField.AppliedIndex]);
        return new StoreSalvageReport(position, revision, keys, keepsHistory, losses);
    }

    private sealed class EntryCounter(MetaPage meta, Action<StoreProgress>? progress)
    {
        private const int EntriesPerReport = 10_000;

        private readonly long _entries = meta.Trees[MvccTreeId.Keys].Count + meta.Trees[MvccTreeId.History].Count
            + (MetaPage.VersionOf(meta.MetaFields) >= StoreFormat.EmbeddedPreviousVersions ? meta.Trees[MvccTreeId.Revisions].Count : 0);

        private long _done;

        public void Restart() => _done = 0;

        public void Add()
        {
            if (++_done % EntriesPerReport == 0)
                progress?.Invoke(new StoreProgress(_done, _entries));
        }
    }

    // Whether a history entry is a deletion at a revision. Those are kept, as after any compaction, for watches from the compacted revision.
    private static bool IsDeletionAt(long revision, ReadOnlySpan<byte> value, byte[]? overflowValue)
    {
        if (value.IsEmpty)
            return false;
        VersionRecord record = VersionRecord.Parse(value, overflowValue is not null);
        return record.IsDeletion && record.ModRevision == revision;
    }

    private static MetaPage ChooseCheckpoint(IStorageFile file, List<StoreSalvageLoss> initialLosses)
    {
        List<MetaPage> metas = ReadMetas(file, initialLosses);
        if (metas.Count == 0)
            throw new StorageCorruptException(file.Name, 0, "both meta pages are invalid");
        var newerCheckpointLosses = new List<StoreSalvageLoss>();
        foreach (MetaPage meta in metas.OrderByDescending(meta => meta.Sequence))
        {
            var pages = new PageFile(file, meta.PageSizeBytes);
            var walk = new SalvageTreeWalker(pages, []);
            PagePointer root = meta.Trees[MvccTreeId.Keys].Root;
            if (walk.CanRead(root, out string reason) && walk.CanRead(root = meta.Trees[MetaPage.FragmentTree].Root, out reason))
            {
                initialLosses.AddRange(newerCheckpointLosses);
                return meta;
            }
            newerCheckpointLosses.Add(CheckpointLoss(file, pages.OffsetOf(root.Page), root.Page, reason));
        }
        return metas.MaxBy(meta => meta.Sequence)!;
    }

    private static List<MetaPage> ReadMetas(IStorageFile file, List<StoreSalvageLoss> initialLosses)
    {
        var metas = new List<MetaPage>();
        bool isUnwritten = false;
        for (int slot = 0; slot < 2; slot++)
        {
            var bytes = new byte[MetaPage.Bytes];
            long offset = (long)slot * MetaPage.SlotBytes;
            string? reason = TryRead(file, offset, bytes);
            isUnwritten |= reason is null && !bytes.AsSpan().ContainsAnyExcept((byte)0);
            if (MetaPage.TryRead(bytes, file.Name, offset) is { } meta && meta.Sequence % 2 == slot)
                metas.Add(meta);
            else
                initialLosses.Add(CheckpointLoss(file, offset, 0, reason ?? "the meta page is invalid"));
        }
        // A new file has written only one of its two meta slots, so the other slot is not a loss.
        if (isUnwritten && metas is [{ Sequence: 1 }])
            initialLosses.Clear();
        return metas;
    }

    private static string? TryRead(IStorageFile file, long offset, Span<byte> destination)
    {
        try
        {
            file.ReadExactly(offset, destination);
            return null;
        }
        catch (StorageException exception) when (exception is StorageCorruptException or StorageIoException)
        {
            return exception.Message;
        }
    }

    // A dump's blocks do not say what they held. The loss begins in or after the tree of the last entry before them.
    private static StoreSalvageLoss CreateBlockLoss(StorageCorruptException damage, int tree)
    {
        StoreSalvagePart part = tree switch
        {
            MvccTreeId.Keys => StoreSalvagePart.Keys,
            MvccTreeId.History => StoreSalvagePart.History,
            MvccTreeId.Revisions => StoreSalvagePart.Changes,
            _ => StoreSalvagePart.Blobs,
        };
        return new StoreSalvageLoss(part, damage.File, damage.Offset, 0, default, default, 0, damage.Message);
    }

    private static StoreSalvageLoss CheckpointLoss(IStorageFile file, long offset, uint page, string reason)
        => new(StoreSalvagePart.Checkpoint, file.Name, offset, page, default, default, 0, reason);
}
