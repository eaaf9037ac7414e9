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
    internal const string TemporaryName = MvccStore.FileName + ".salvage";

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
        StoreSalvageReport report = CopyUnpublished(damaged, target, progress);
        Publish(target);
        return report;
    }

    /// <summary>Writes the copy under <see cref="TemporaryName"/>, where the caller can still change it before <see cref="Publish"/>.</summary>
    internal static StoreSalvageReport CopyUnpublished(IStorageDirectory damaged, IStorageDirectory target, Action<StoreProgress>? progress)
    {
        ArgumentNullException.ThrowIfNull(damaged);
        ArgumentNullException.ThrowIfNull(target);
        if (target.Exists(MvccStore.FileName))
            throw new ArgumentException($"{target.Path} already holds a store. Specify an empty directory.", nameof(target));
        var initialLosses = new List<StoreSalvageLoss>();
        using UncompressedStoreDirectory uncompressedDirectory = UncompressedStoreDirectory.Open(
            damaged, (damage, treeId) => initialLosses.Add(CreateBlockLoss(damage, treeId)));
        using IStorageFile file = uncompressedDirectory.StoreDirectory.Open(MvccStore.FileName);
        bool hasAllVersions = initialLosses.TrueForAll(loss => loss.Part == StoreSalvagePart.Blobs);
        MetaPage meta = ChooseCheckpoint(file, initialLosses);
        var progressCounter = new SalvageProgressCounter(meta, progress);
        return (hasAllVersions ? Copy(file, meta, initialLosses, target, progressCounter, keepsHistory: true) : null)
            ?? Copy(file, meta, initialLosses, target, progressCounter, keepsHistory: false)!;
    }

    internal static void Publish(IStorageDirectory target) =>
        AtomicFileWriter.RenameDurably(target, TemporaryName, MvccStore.FileName, overwrite: false);

    /// <summary>Returns the checkpoint that would be copied, and whether the other one is damaged. Null if neither meta page is valid.</summary>
    internal static (StorePosition Position, bool IsOtherDamaged)? FindCheckpoint(IStorageFile file)
    {
        if (ReadMetaPages(file, []).Count == 0)
            return null;
        List<StoreSalvageLoss> losses = [];
        long[] metaFields = ChooseCheckpoint(file, losses).MetaFields;
        return (new StorePosition(metaFields[MvccMetaFieldIndex.AppliedTerm], metaFields[MvccMetaFieldIndex.AppliedIndex]), losses.Count > 0);
    }

    /// <summary>Makes a scratch copy open at the checkpoint that would be copied, even if that is the older one.</summary>
    internal static void DiscardOtherCheckpoint(OverlayDirectory scratchCopy)
    {
        using IStorageFile file = scratchCopy.Open(MvccStore.FileName);
        long otherSlot = (ChooseCheckpoint(file, []).CheckpointSequence + 1) % 2;
        file.Write(otherSlot * MetaPage.MetaPageStrideBytes, new byte[MetaPage.MetaPageStrideBytes]);
    }

    // Makes one attempt to copy. Returns null if the history should be kept but a version is lost.
    private static StoreSalvageReport? Copy(IStorageFile file, MetaPage meta, List<StoreSalvageLoss> initialLosses, IStorageDirectory target,
        SalvageProgressCounter progressCounter, bool keepsHistory)
    {
        progressCounter.Restart();
        if (target.Exists(TemporaryName))
            target.Delete(TemporaryName);
        List<StoreSalvageLoss> losses = [.. initialLosses];
        var walker = new SalvageTreeWalker(new PageFile(file, meta.PageSizeBytes), losses, meta.Trees[MetaPage.FragmentTreeId].Root);
        var metaFields = (long[])meta.MetaFields.Clone();
        long revision = metaFields[MvccMetaFieldIndex.RevisionMinusOne] + 1;
        bool keepsChanges = keepsHistory && MetaPage.FormatVersionOf(metaFields) >= StoreFormatVersion.EmbeddedPreviousVersions;
        using var storeWriter = new SalvagedStoreWriter(target, TemporaryName, meta, rebuildsRevisions: !keepsChanges);
        var bufferedVersionSalvager = new BufferedVersionSalvager(walker, meta);
        walker.Walk(StoreSalvagePart.Keys, meta.Trees[MvccTreeId.Keys], (key, value, overflowValue) =>
        {
            progressCounter.CountEntry();
            if (bufferedVersionSalvager.TryResolveNewestVersion(key, ref value))
                storeWriter.PutKey(key, value, overflowValue);
        });
        if (losses.Count > initialLosses.Count)
            BufferedVersionSalvager.RecoverLostKeys(walker.File, meta, losses, storeWriter);
        walker.Walk(StoreSalvagePart.History, meta.Trees[MvccTreeId.History], (key, value, overflowValue) =>
        {
            progressCounter.CountEntry();
            if (keepsHistory || IsDeletionAt(revision, value, overflowValue))
                storeWriter.PutHistory(key, value, overflowValue);
        });
        if (MetaPage.FormatVersionOf(metaFields) >= StoreFormatVersion.EmbeddedPreviousVersions)
        {
            walker.Walk(StoreSalvagePart.Changes, meta.Trees[MvccTreeId.Revisions], (position, value, overflowValue) =>
            {
                progressCounter.CountEntry();
                if (keepsHistory)
                    storeWriter.PutChange(position, value, overflowValue);
            });
        }
        if (keepsHistory && losses.Count > initialLosses.Count)
            return null;
        walker.Walk(StoreSalvagePart.Blobs, meta.Trees[MvccTreeId.Blobs], storeWriter.PutBlob);
        if (!keepsHistory)
        {
            metaFields[MvccMetaFieldIndex.CompactedRevision] = metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision] = revision;
            metaFields[MvccMetaFieldIndex.EmbeddedVersionCount] = 0;
        }
        long keyCount = storeWriter.KeyCount;
        CheckReport checkReport = storeWriter.FlushAndCheck(metaFields);
        if (!checkReport.IsClean)
            throw new StorageCorruptException(TemporaryName, 0, $"the new file is damaged: {checkReport.Defects[0]}");
        var position = new StorePosition(metaFields[MvccMetaFieldIndex.AppliedTerm], metaFields[MvccMetaFieldIndex.AppliedIndex]);
        return new StoreSalvageReport(position, revision, keyCount, keepsHistory, losses);
    }

    private sealed class SalvageProgressCounter(MetaPage meta, Action<StoreProgress>? progress)
    {
        private const int EntriesPerReport = 10_000;

        private readonly long _totalEntryCount = meta.Trees[MvccTreeId.Keys].EntryCount + meta.Trees[MvccTreeId.History].EntryCount
            + (MetaPage.FormatVersionOf(meta.MetaFields) >= StoreFormatVersion.EmbeddedPreviousVersions
                ? meta.Trees[MvccTreeId.Revisions].EntryCount
                : 0);

        private long _processedEntryCount;

        public void Restart() => _processedEntryCount = 0;

        public void CountEntry()
        {
            if (++_processedEntryCount % EntriesPerReport == 0)
                progress?.Invoke(new StoreProgress(_processedEntryCount, _totalEntryCount));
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
        List<MetaPage> metaPages = ReadMetaPages(file, initialLosses);
        if (metaPages.Count == 0)
            throw new StorageCorruptException(file.Name, 0, "both meta pages are invalid");
        var newerCheckpointLosses = new List<StoreSalvageLoss>();
        foreach (MetaPage meta in metaPages.OrderByDescending(meta => meta.CheckpointSequence))
        {
            var pageFile = new PageFile(file, meta.PageSizeBytes);
            var walker = new SalvageTreeWalker(pageFile, []);
            PagePointer root = meta.Trees[MvccTreeId.Keys].Root;
            if (walker.CanRead(root, out string reason) && walker.CanRead(root = meta.Trees[MetaPage.FragmentTreeId].Root, out reason))
            {
                initialLosses.AddRange(newerCheckpointLosses);
                return meta;
            }
            newerCheckpointLosses.Add(CreateCheckpointLoss(file, pageFile.OffsetOf(root.PageNumber), root.PageNumber, reason));
        }
        return metaPages.MaxBy(meta => meta.CheckpointSequence)!;
    }

    private static List<MetaPage> ReadMetaPages(IStorageFile file, List<StoreSalvageLoss> initialLosses)
    {
        var metaPages = new List<MetaPage>();
        bool hasUnwrittenSlot = false;
        for (int slot = 0; slot < 2; slot++)
        {
            var bytes = new byte[MetaPage.SizeBytes];
            long offset = (long)slot * MetaPage.MetaPageStrideBytes;
            string? reason = ReadOrGetError(file, offset, bytes);
            hasUnwrittenSlot |= reason is null && !bytes.AsSpan().ContainsAnyExcept((byte)0);
            if (MetaPage.TryDecode(bytes, file.Name, offset) is { } meta && meta.CheckpointSequence % 2 == slot)
                metaPages.Add(meta);
            else
                initialLosses.Add(CreateCheckpointLoss(file, offset, 0, reason ?? "the meta page is invalid"));
        }
        // A new file has written only one of its two meta slots, so the other slot is not a loss.
        if (hasUnwrittenSlot && metaPages is [{ CheckpointSequence: 1 }])
            initialLosses.Clear();
        return metaPages;
    }

    private static string? ReadOrGetError(IStorageFile file, long offset, Span<byte> destination)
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
    private static StoreSalvageLoss CreateBlockLoss(StorageCorruptException damage, int treeId)
    {
        StoreSalvagePart part = treeId switch
        {
            MvccTreeId.Keys => StoreSalvagePart.Keys,
            MvccTreeId.History => StoreSalvagePart.History,
            MvccTreeId.Revisions => StoreSalvagePart.Changes,
            _ => StoreSalvagePart.Blobs,
        };
        return new StoreSalvageLoss(part, damage.File, damage.Offset, 0, default, default, 0, damage.Message);
    }

    private static StoreSalvageLoss CreateCheckpointLoss(IStorageFile file, long offset, uint page, string reason)
        => new(StoreSalvagePart.Checkpoint, file.Name, offset, page, default, default, 0, reason);
}
