using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Copies the readable part of a damaged local store's checkpoint to a new directory, and replays every readable commit after it.</summary>
/// <remarks>A logged change does not depend on earlier values. So a key that a commit after the last gap has written is right.</remarks>
internal sealed class LocalSalvage
{
    private readonly MvccStore _copy;
    private readonly LocalHistoryLimiter _historyLimiter;
    private readonly List<string> _gaps = [];
    private long _staleThroughRevision;

    private LocalSalvage(MvccStore copy) => (_copy, _historyLimiter) = (copy, new LocalHistoryLimiter(copy, long.MaxValue));

    /// <summary>Salvages a store that is not open, without changing it. The target is opened only if the source can be used.</summary>
    public static LocalSalvageReport Copy(
        IStorageDirectory source, Func<IStorageDirectory> openTarget, LocalStoreOptions options, Action<StoreProgress>? progress)
    {
        // A file that cannot be opened, or has a newer format, is not lost. These calls throw for it.
        _ = LocalDirectory.HasIntactMarker(source);
        if (source.Exists(MvccStore.FileName))
            source.Open(MvccStore.FileName).Dispose();
        using LogRecoveryReader log = new(source, readsAhead: false);
        if (log.CandidateFiles.FirstOrDefault(static file => file.Damage?.Kind == WalDamageKind.NewerFormat) is { } newer)
            throw new WalFormatException(newer.Damage!);

        using IStorageDirectory target = openTarget();
        return LocalCopyWriter.Write(target, options, () =>
        {
            StoreSalvageReport? checkpoint = CopyCheckpoint(source, target, progress);
            using MvccStore copy = MvccStore.OpenUnguarded(target, options.ToMvccOptions());
            return new LocalSalvage(copy).ReplayLog(source, log, checkpoint);
        });
    }

    // Returns null if there is no checkpoint. The replay then begins with an empty store, and reports the commits that the log lacks.
    private static StoreSalvageReport? CopyCheckpoint(IStorageDirectory source, IStorageDirectory target, Action<StoreProgress>? progress)
    {
        try
        {
            return source.Exists(MvccStore.FileName) ? StoreSalvage.Copy(source, target, progress) : null;
        }
        catch (StorageCorruptException error) when (error is { File: MvccStore.FileName, Offset: 0 })
        {
            return null;
        }
    }

    private static void SkipTo(MvccWriteTransaction transaction, long revision)
    {
        if (revision > transaction.Revision)
            transaction.SkipRevisions(revision - transaction.Revision);
    }

    private LocalSalvageReport ReplayLog(IStorageDirectory source, LogRecoveryReader log, StoreSalvageReport? checkpoint)
    {
        long? identity = LocalCheckpoint.Of(_copy).LogIdentity ?? log.CandidateFiles.FirstOrDefault(static file => file.IsValid)?.Header.LogIdentity;
        // Released and truncated segments, and those without a header, may have commits too. Records of another log fail their checksums.
        foreach (CandidateSegmentFile file in log.CandidateFiles.Where(static file => file.File.Length > WalSegmentHeader.HeaderAreaBytes))
            ReplaySegment(new WalSegment(new WalSegmentHeader(identity ?? 0, file.Sequence, file.File.Length), file.File));
        if (checkpoint is null && _copy.Applied.Index == 0)
            throw new StorageCorruptException(
                Path.Join(source.Path, MvccStore.FileName), 0, "no checkpoint or commit is readable. Restore a backup.");
        try
        {
            Invariant.Check(LocalLogVerifier.ReadAndVerify(source, new LocalCheckpoint(_copy.Applied.Index, identity), out _) == 0);
        }
        catch (StorageException error) when (LocalCheck.IsDamage(error))
        {
            _gaps.Add($"Any commits after revision {_copy.Revision} are lost: {error.Message}.");
            _staleThroughRevision = _copy.Revision;
        }
        // Past revisions would show the losses as if they were data.
        bool keepsHistory = _gaps.Count == 0 && checkpoint is not { KeepsHistory: false };
        if (!keepsHistory)
            LocalHistoryLimiter.CompactAll(_copy);
        _copy.Checkpoint();
        // The log has replaced a lost checkpoint unless there is a gap, and the only blob is written again.
        StoreSalvageLoss[] losses =
            [.. checkpoint?.Losses.Where(static loss => loss.Part is not (StoreSalvagePart.Checkpoint or StoreSalvagePart.Blobs)) ?? []];
        long keys = _copy.TreeStore.CurrentState.Trees[MvccTreeId.Keys].EntryCount;
        return new LocalSalvageReport(_copy.Revision, keys, keepsHistory, losses, _gaps, _staleThroughRevision);
    }

    private void ReplaySegment(WalSegment segment)
    {
        foreach ((long offset, WalRecordHeader header, _) in SegmentScanner.Scan(segment.File, segment.Header).Records)
        {
            if (header.Type != WalRecordType.Entry || header.Index <= _copy.Applied.Index)
                continue;
            List<WalEntry> entries = [];
            new WalEntryReader(LocalDirectory.LogGroup, Lz4BlockCodec.Instance, long.MaxValue, entries)
                .Read(header.Index, [new EntryLocation(segment, offset, header.PayloadLength)]);
            if (!TryReplay(entries[0]))
                throw new StorageCorruptException(segment.Name, offset, $"entry {header.Index} is intact, but is not a commit of this store");
            if (_copy.CheckpointDue)
                _copy.Checkpoint();
        }
    }

    private bool TryReplay(WalEntry entry)
    {
        if (entry.Tag > _copy.Revision + 1)
        {
            _gaps.Add($"The commits of revisions {_copy.Revision + 1} to {entry.Tag - 1} are lost.");
            _staleThroughRevision = entry.Tag - 1;
        }
        using MvccWriteTransaction transaction = _copy.BeginWrite();
        transaction.RaiseFormat(StoreFormatVersion.PackedValues);
        SkipTo(transaction, entry.Tag - 1);
        if (!LocalChangeCodec.TryApply(entry.Payload, transaction) || transaction.Revision > entry.Tag)
            return false;
        // A commit that deletes only lost keys changes nothing, but keeps its revision.
        SkipTo(transaction, entry.Tag);
        transaction.Commit(new StorePosition(_historyLimiter.MeasureAndCompact(transaction), entry.Index));
        return true;
    }
}
