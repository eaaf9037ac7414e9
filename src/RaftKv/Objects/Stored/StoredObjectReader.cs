using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>Reads an object's keys from this member's store. Each call reads at a single revision.</summary>
/// <remarks>
/// Calls throw <see cref="RaftKvException"/> if the store cannot be read, and <see cref="InvalidDataException"/> if the object's data is invalid.
/// </remarks>
internal sealed class StoredObjectReader(StoreReader reader, ObjectKeyLayout keys)
{
    // Limits one batch, because queries wait while it is applied.
    private const long ChangeBatchBytesMax = 256 * 1024;

    /// <summary>The snapshot, and all entries after it.</summary>
    public ObjectChangeBatch ReadAll() => reader.Read(ReadAll);

    /// <summary>Reads the next batch of changes after a revision. Falls back to a full load if some entries since then are missing.</summary>
    /// <param name="appliedRevision">The revision that the replica has reached.</param>
    /// <param name="entryCount">The number of entries up to that revision.</param>
    public ObjectChangeBatch ReadAfter(long appliedRevision, long entryCount) => reader.Read(view =>
    {
        if (view.Revision == appliedRevision)
            return new ObjectChangeBatch { Revision = appliedRevision, Entries = [] };
        if (view.Revision < appliedRevision)
            return ReadAll(view);
        return (appliedRevision + 1 < view.CompactedRevision
            ? ReadChangesFromCurrentKeys(view, appliedRevision, entryCount)
            : ReadChangesFromHistory(view, appliedRevision, entryCount)) ?? ReadAll(view);
    });

    public ObjectSnapshotHeader? ReadSnapshotHeader() => reader.Read(GetSnapshotHeader);

    public long ReadOutcomeWatermark() => reader.Read(GetOutcomeWatermark);

    public bool HasFailed(CommandPosition position) =>
        reader.Read(view => ReadFailures(view, keys.FailuresBetween(position.Revision, position.Revision), 0)).Contains(position);

    /// <summary>The entries that the snapshot does not include, with the failures among them.</summary>
    public (ObjectLogEntry[] Entries, CommandPosition[] Failures) ReadLog() =>
        reader.Read(view => (EntriesAfter(view, GetSnapshotHeader(view)?.CheckpointRevision ?? 0), ReadFailures(view, keys.FailureKeys, 0)));

    /// <summary>Whether a starting replica would replay any command or migration.</summary>
    public bool HasCommandsToReplay() =>
        reader.Read(view => EntriesAfter(view, GetSnapshotHeader(view)?.CheckpointRevision ?? 0)).Any(static entry => !entry.IsCheckpoint);

    /// <summary>The schema and the declarations, with the revision at which they were read.</summary>
    public (KeyValue? Schema, KeyValue[] Declarations, long Revision) ReadDeclarations() => reader.Read(view =>
        (ReadPairs(view, keys.SchemaKey, RangeOptions.Default).FirstOrDefault(), ReadPairs(
            view, keys.DeclarationKeys, RangeOptions.Default), view.Revision));

    /// <summary>
    /// Returns a value that changes when a faulted replica may be able to resume: after a snapshot, a skipped command or a deletion.
    /// </summary>
    public (long, long, long) ReadRecoveryKeyRevisions() => reader.Read(view => (
        ReadPairs(view, KeyRange.Between(keys.FailureKeys.Start, keys.DeclarationKeys.Start), new RangeOptions { KeysOnly = true })
            .Select(static pair => pair.ModRevision).DefaultIfEmpty().Max(),
        ReadEntryCounter(view)?.CreateRevision ?? 0,
        ReadPairs(view, keys.SchemaKey, new RangeOptions { KeysOnly = true }).FirstOrDefault()?.CreateRevision ?? 0));

    /// <summary>The latest revision at which a chunk was written that is not part of the snapshot; 0 if there is no such chunk.</summary>
    public long ReadOrphanChunkRevision() => reader.Read(view =>
    {
        KeyRange snapshotChunks = keys.ChunksOf(GetSnapshotHeader(view)?.CheckpointRevision ?? 0);
        return ReadPairs(view, keys.ChunkKeys, new RangeOptions { KeysOnly = true }).Where(chunk => !snapshotChunks.Contains(chunk.Key.Span))
            .Select(static chunk => chunk.ModRevision).DefaultIfEmpty().Max();
    });

    private ObjectChangeBatch ReadAll(MvccReadTransaction view)
    {
        ObjectSnapshotHeader? header = GetSnapshotHeader(view);
        ObjectLogEntry[] entries = EntriesAfter(view, header?.CheckpointRevision ?? 0);
        if ((header?.EntryCount ?? 0) + entries.Length != (ReadEntryCounter(view)?.Version ?? 0))
        {
            throw new InvalidDataException($"The replicated object '{keys.Name}' cannot be loaded, because some of its keys are missing under the "
                + $"prefix '{ObjectKeyLayout.RootPrefix}{keys.Name}/'. Restore a backup.");
        }
        return new ObjectChangeBatch
        {
            Revision = view.Revision, Entries = entries, Header = header, IsFullLoad = true, State = header is null ? null : ReadState(view, header),
            FailedPositions = ReadFailures(view, keys.FailureKeys, 0), OutcomeWatermarkRevision = GetOutcomeWatermark(view),
            HasDeclarationChanges = true,
        };
    }

    // Returns null if an entry is missing, or the object was deleted.
    private ObjectChangeBatch? ReadChangesFromHistory(MvccReadTransaction view, long appliedRevision, long entryCount)
    {
        ChangeBatch batch = view.ReadChanges(new ChangeQuery
        {
            FromRevision = appliedRevision + 1, Key = keys.WatchedRange.Start, RangeEnd = keys.WatchedRange.End!.Value,
            BytesMax = ChangeBatchBytesMax,
        });
        List<ObjectLogEntry> entries = [];
        List<CommandPosition> failures = [];
        ObjectSnapshotHeader? header = null;
        bool hasDeclarationChanges = false;
        (long storedEntryCount, long? outcomeWatermark) = (entryCount, null);
        foreach (StoreChange change in batch.Changes)
        {
            ReadOnlySpan<byte> key = change.Current.Key.Span;
            if (keys.EntryCounterKey.Contains(key))
            {
                if (change.Kind == ChangeKind.Delete)
                    return null;
                storedEntryCount = change.Current.Version;
            }
            else if (keys.DeclarationKeys.Contains(key) || keys.SchemaKey.Contains(key))
            {
                hasDeclarationChanges = true;
            }
            // Skip empty values: the history drops the value of an entry that was deleted later. The count check below detects the gap.
            else if (change.Kind == ChangeKind.Put && !change.Current.Value.IsEmpty)
            {
                if (keys.SnapshotHeaderKey.Contains(key))
                    header = ObjectSnapshotHeader.Read(MvccQueryAdapter.ToPair(change.Current));
                else if (keys.EntryKeys.Contains(key))
                    entries.Add(ObjectLogEntry.Read(MvccQueryAdapter.ToPair(change.Current)));
                else if (keys.FailureKeys.Contains(key))
                    failures.AddRange(CommandFailureRecord.Read(MvccQueryAdapter.ToPair(change.Current)));
                else if (keys.OutcomeWatermarkKey.Contains(key))
                    outcomeWatermark = CommandOutcomeWatermark.Read(MvccQueryAdapter.ToPair(change.Current));
            }
        }
        return batch.Status == RevisionStatus.Compacted || entryCount + entries.Count != storedEntryCount
            ? null
            : new ObjectChangeBatch
            {
                Revision = batch.NextRevision - 1, Entries = entries, Header = header, FailedPositions = failures,
                OutcomeWatermarkRevision = outcomeWatermark,
                HasDeclarationChanges = hasDeclarationChanges,
            };
    }

    // Used if the history was compacted. The missing entries may still exist as current keys.
    private ObjectChangeBatch? ReadChangesFromCurrentKeys(MvccReadTransaction view, long appliedRevision, long entryCount)
    {
        ObjectLogEntry[] entries = EntriesAfter(view, appliedRevision);
        KeyValue? entryCounter = ReadEntryCounter(view);
        bool wasDeleted = entryCount > 0 && entryCounter?.CreateRevision > appliedRevision;
        return wasDeleted || entryCount + entries.Length != (entryCounter?.Version ?? 0)
            ? null
            : new ObjectChangeBatch
            {
                Revision = view.Revision, Entries = entries, Header = GetSnapshotHeader(view),
                FailedPositions = ReadFailures(view, keys.FailureKeys, appliedRevision),
                OutcomeWatermarkRevision = GetOutcomeWatermark(view), HasDeclarationChanges = true,
            };
    }

    private static CommandPosition[] ReadFailures(MvccReadTransaction view, KeyRange range, long afterRevision) =>
        [.. ReadPairs(view, range, new RangeOptions { ModRevisionMin = afterRevision + 1 }).SelectMany(CommandFailureRecord.Read)];

    private ObjectLogEntry[] EntriesAfter(MvccReadTransaction view, long revision) =>
    [
        .. ReadPairs(view, keys.EntryKeys, new RangeOptions { ModRevisionMin = revision + 1 })
            .OrderBy(static pair => pair.ModRevision).Select(ObjectLogEntry.Read),
    ];

    private KeyValue? ReadEntryCounter(MvccReadTransaction view) => ReadPairs(view, keys.EntryCounterKey, RangeOptions.Default).FirstOrDefault();

    private long GetOutcomeWatermark(MvccReadTransaction view) =>
        ReadPairs(view, keys.OutcomeWatermarkKey, RangeOptions.Default) is [var pair] ? CommandOutcomeWatermark.Read(pair) : 0;

    private ObjectSnapshotHeader? GetSnapshotHeader(MvccReadTransaction view) =>
        ReadPairs(view, keys.SnapshotHeaderKey, RangeOptions.Default) is [var pair] ? ObjectSnapshotHeader.Read(pair) : null;

    private SerializedState ReadState(MvccReadTransaction view, ObjectSnapshotHeader header)
    {
        List<ReadOnlyMemory<byte>> chunks = [];
        while (ReadPairs(view, KeyRange.Single(keys.ChunkKey(header.CheckpointRevision, chunks.Count)), RangeOptions.Default) is [var pair])
            chunks.Add(ObjectValueEnvelope.OpenBodyReader(pair).ReadBytes());
        SerializedState state = header.IsCompressed ? new SerializedState(chunks).Decompress() : new SerializedState(chunks);
        return header.StateHash.Span.SequenceEqual(state.Hash.Span)
            ? state
            : throw new InvalidDataException($"The replicated object '{keys.Name}' cannot be loaded, because keys of its snapshot were deleted from "
                + $"the range {keys.ChunksOf(header.CheckpointRevision)}. Restore a backup.");
    }

    private static KeyValue[] ReadPairs(MvccReadTransaction view, KeyRange range, RangeOptions options) =>
        MvccQueryAdapter.ToPairs(view.Range(MvccQueryAdapter.CreateRangeQuery(range, options)).Items);
}
