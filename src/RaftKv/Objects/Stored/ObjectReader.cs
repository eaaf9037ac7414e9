using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>Reads an object's keys from this member's store. Each call reads at a single revision.</summary>
/// <remarks>
/// Calls throw <see cref="RaftKvException"/> if the store cannot be read, and <see cref="InvalidDataException"/> if the object's data is invalid.
/// </remarks>
internal sealed class ObjectReader(StoreReader reader, ObjectKeys keys)
{
    // Limits one batch, because queries wait while it is applied.
    private const long ChangeBytesMax = 256 * 1024;

    /// <summary>The snapshot, and all entries after it.</summary>
    public ObjectChanges ReadAll() => reader.Read(ReadAll);

    /// <summary>Reads the next batch of changes after a revision. Falls back to a full load if some entries since then are missing.</summary>
    /// <param name="applied">The revision that the replica has reached.</param>
    /// <param name="count">The number of entries up to that revision.</param>
    public ObjectChanges ReadAfter(long applied, long count) => reader.Read(view =>
    {
        if (view.Revision == applied)
            return new ObjectChanges { Revision = applied, Entries = [] };
        if (view.Revision < applied)
            return ReadAll(view);
        return (applied + 1 < view.CompactedRevision ? ReadKeys(view, applied, count) : ReadHistory(view, applied, count)) ?? ReadAll(view);
    });

    public SnapshotHeader? ReadHeader() => reader.Read(Header);

    public long ReadRecordedRevision() => reader.Read(RecordedRevision);

    public bool HasFailed(CommandPosition position) =>
        reader.Read(view => Failures(view, keys.FailuresOf(position.Revision, position.Revision), 0)).Contains(position);

    /// <summary>The entries that the snapshot does not include, with the failures among them.</summary>
    public (ObjectEntry[] Entries, CommandPosition[] Failures) ReadLog() =>
        reader.Read(view => (EntriesAfter(view, Header(view)?.Revision ?? 0), Failures(view, keys.Failures, 0)));

    /// <summary>Whether a starting replica would replay any command or migration.</summary>
    public bool HasCommandsToReplay() =>
        reader.Read(view => EntriesAfter(view, Header(view)?.Revision ?? 0)).Any(static entry => !entry.IsCheckpoint);

    /// <summary>The schema and the declarations, with the revision at which they were read.</summary>
    public (KeyValue? Schema, KeyValue[] Declarations, long Revision) ReadDeclarations() => reader.Read(view =>
        (Pairs(view, keys.Schema, RangeOptions.Default).FirstOrDefault(), Pairs(view, keys.Declarations, RangeOptions.Default), view.Revision));

    /// <summary>
    /// Returns a value that changes when a faulted replica may be able to resume: after a snapshot, a skipped command or a deletion.
    /// </summary>
    public (long, long, long) ReadRecoveryStamp() => reader.Read(view => (
        Pairs(view, KeyRange.Between(keys.Failures.Start, keys.Declarations.Start), new RangeOptions { KeysOnly = true })
            .Select(static pair => pair.ModRevision).DefaultIfEmpty().Max(),
        Counter(view)?.CreateRevision ?? 0,
        Pairs(view, keys.Schema, new RangeOptions { KeysOnly = true }).FirstOrDefault()?.CreateRevision ?? 0));

    /// <summary>The latest revision at which a chunk was written that is not part of the snapshot; 0 if there is no such chunk.</summary>
    public long ReadOrphanChunkRevision() => reader.Read(view =>
    {
        KeyRange snapshotChunks = keys.ChunksOf(Header(view)?.Revision ?? 0);
        return Pairs(view, keys.Chunks, new RangeOptions { KeysOnly = true }).Where(chunk => !snapshotChunks.Contains(chunk.Key.Span))
            .Select(static chunk => chunk.ModRevision).DefaultIfEmpty().Max();
    });

    private ObjectChanges ReadAll(MvccReadTransaction view)
    {
        SnapshotHeader? header = Header(view);
        ObjectEntry[] entries = EntriesAfter(view, header?.Revision ?? 0);
        if ((header?.Count ?? 0) + entries.Length != (Counter(view)?.Version ?? 0))
        {
            throw new InvalidDataException($"The replicated object '{keys.Name}' cannot be loaded, because some of its keys are missing under the "
                + $"prefix '{ObjectKeys.Root}{keys.Name}/'. Restore a backup.");
        }
        return new ObjectChanges
        {
            Revision = view.Revision, Entries = entries, Header = header, IsFullLoad = true, State = header is null ? null : State(view, header),
            Failures = Failures(view, keys.Failures, 0), RecordedRevision = RecordedRevision(view), HasDeclarations = true,
        };
    }

    // Returns null if an entry is missing, or the object was deleted.
    private ObjectChanges? ReadHistory(MvccReadTransaction view, long applied, long count)
    {
        ChangeBatch batch = view.ReadChanges(new ChangeQuery
        {
            FromRevision = applied + 1, Key = keys.WatchedRange.Start, RangeEnd = keys.WatchedRange.End!.Value, BytesMax = ChangeBytesMax,
        });
        List<ObjectEntry> entries = [];
        List<CommandPosition> failures = [];
        SnapshotHeader? header = null;
        bool hasDeclarations = false;
        (long storedCount, long? recorded) = (count, null);
        foreach (StoreChange change in batch.Changes)
        {
            ReadOnlySpan<byte> key = change.Current.Key.Span;
            if (keys.Counter.Contains(key))
            {
                if (change.Kind == ChangeKind.Delete)
                    return null;
                storedCount = change.Current.Version;
            }
            else if (keys.Declarations.Contains(key) || keys.Schema.Contains(key))
            {
                hasDeclarations = true;
            }
            // Skip empty values: the history drops the value of an entry that was deleted later. The count check below detects the gap.
            else if (change.Kind == ChangeKind.Put && !change.Current.Value.IsEmpty)
            {
                if (keys.Header.Contains(key))
                    header = SnapshotHeader.Read(Queries.ToPair(change.Current));
                else if (keys.Entries.Contains(key))
                    entries.Add(ObjectEntry.Read(Queries.ToPair(change.Current)));
                else if (keys.Failures.Contains(key))
                    failures.AddRange(FailureRecord.Read(Queries.ToPair(change.Current)));
                else if (keys.RecordedRevision.Contains(key))
                    recorded = OutcomeWatermark.Read(Queries.ToPair(change.Current));
            }
        }
        return batch.Status == RevisionStatus.Compacted || count + entries.Count != storedCount
            ? null
            : new ObjectChanges
            {
                Revision = batch.NextRevision - 1, Entries = entries, Header = header, Failures = failures, RecordedRevision = recorded,
                HasDeclarations = hasDeclarations,
            };
    }

    // Used if the history was compacted. The missing entries may still exist as current keys.
    private ObjectChanges? ReadKeys(MvccReadTransaction view, long applied, long count)
    {
        ObjectEntry[] entries = EntriesAfter(view, applied);
        KeyValue? counter = Counter(view);
        bool wasDeleted = count > 0 && counter?.CreateRevision > applied;
        return wasDeleted || count + entries.Length != (counter?.Version ?? 0)
            ? null
            : new ObjectChanges
            {
                Revision = view.Revision, Entries = entries, Header = Header(view), Failures = Failures(view, keys.Failures, applied),
                RecordedRevision = RecordedRevision(view), HasDeclarations = true,
            };
    }

    private static CommandPosition[] Failures(MvccReadTransaction view, KeyRange range, long after) =>
        [.. Pairs(view, range, new RangeOptions { ModRevisionMin = after + 1 }).SelectMany(FailureRecord.Read)];

    private ObjectEntry[] EntriesAfter(MvccReadTransaction view, long revision) =>
    [
        .. Pairs(view, keys.Entries, new RangeOptions { ModRevisionMin = revision + 1 })
            .OrderBy(static pair => pair.ModRevision).Select(ObjectEntry.Read),
    ];

    private KeyValue? Counter(MvccReadTransaction view) => Pairs(view, keys.Counter, RangeOptions.Default).FirstOrDefault();

    private long RecordedRevision(MvccReadTransaction view) =>
        Pairs(view, keys.RecordedRevision, RangeOptions.Default) is [var pair] ? OutcomeWatermark.Read(pair) : 0;

    private SnapshotHeader? Header(MvccReadTransaction view) =>
        Pairs(view, keys.Header, RangeOptions.Default) is [var pair] ? SnapshotHeader.Read(pair) : null;

    private StateBytes State(MvccReadTransaction view, SnapshotHeader header)
    {
        List<ReadOnlyMemory<byte>> chunks = [];
        while (Pairs(view, KeyRange.Single(keys.Chunk(header.Revision, chunks.Count)), RangeOptions.Default) is [var pair])
            chunks.Add(ObjectValue.Open(pair).Bytes());
        StateBytes state = header.IsCompressed ? new StateBytes(chunks).Decompress() : new StateBytes(chunks);
        return header.Hash.Span.SequenceEqual(state.Hash.Span)
            ? state
            : throw new InvalidDataException($"The replicated object '{keys.Name}' cannot be loaded, because keys of its snapshot were deleted from "
                + $"the range {keys.ChunksOf(header.Revision)}. Restore a backup.");
    }

    private static KeyValue[] Pairs(MvccReadTransaction view, KeyRange range, RangeOptions options) =>
        Queries.ToPairs(view.Range(Queries.Range(range, options)).Items);
}
