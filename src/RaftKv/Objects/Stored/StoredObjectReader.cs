using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>Reads an object's keys from this member's store. Each call reads at a single revision.</summary>
/// <remarks>
/// Calls throw <see cref="RaftKvException"/> if the store cannot be read, and <see cref="InvalidDataException"/> if the object's data is invalid.
/// </remarks>
internal sealed class StoredObjectReader(StoreReader reader, ObjectKeyLayout keyLayout)
{
    // Limits one batch, because queries wait while it is applied.
    private const long ChangeBatchBytesMax = 256 * 1024;

    /// <summary>The snapshot, and all entries after it.</summary>
    public ObjectChangeBatch ReadSnapshotAndEntries() => reader.Read(ReadSnapshotAndEntries);

    /// <summary>Reads the next batch of changes after a revision. Falls back to a full load if some entries since then are missing.</summary>
    /// <param name="appliedRevision">The revision that the replica has reached.</param>
    /// <param name="entryCount">The number of entries up to that revision.</param>
    public ObjectChangeBatch ReadChangesAfter(long appliedRevision, long entryCount) => reader.Read(view =>
    {
        if (view.Revision == appliedRevision)
            return new ObjectChangeBatch { Revision = appliedRevision, Entries = [] };
        if (view.Revision < appliedRevision)
            return ReadSnapshotAndEntries(view);
        return (appliedRevision + 1 < view.CompactedRevision
            ? ReadChangesFromCurrentKeys(view, appliedRevision, entryCount)
            : ReadChangesFromHistory(view, appliedRevision, entryCount)) ?? ReadSnapshotAndEntries(view);
    });

    public ObjectSnapshotHeader? ReadSnapshotHeader() => reader.Read(GetSnapshotHeader);

    public long ReadOutcomeWatermark() => reader.Read(GetOutcomeWatermark);

    public bool HasFailureRecord(CommandPosition position) =>
        reader.Read(view => ReadFailedPositions(view, keyLayout.FailureKeysBetween(position.Revision, position.Revision), 0)).Contains(position);

    /// <summary>The entries that the snapshot does not include, with the failures among them.</summary>
    public (ObjectLogEntry[] Entries, CommandPosition[] Failures) ReadLog() =>
        reader.Read(
            view => (ReadEntriesAfter(view, GetSnapshotHeader(view)?.CheckpointRevision ?? 0), ReadFailedPositions(view, keyLayout.FailureKeys, 0)));

    /// <summary>Whether a starting replica would replay any command or migration.</summary>
    public bool HasCommandsToReplay() =>
        reader.Read(view => ReadEntriesAfter(view, GetSnapshotHeader(view)?.CheckpointRevision ?? 0)).Any(static entry => !entry.IsCheckpoint);

    /// <summary>The schema and the declarations, with the revision at which they were read.</summary>
    public (KeyValue? Schema, KeyValue[] Declarations, long Revision) ReadDeclarations() => reader.Read(
        view => (
            ReadPairs(view, keyLayout.SchemaKey, RangeOptions.Default).FirstOrDefault(),
            ReadPairs(view, keyLayout.DeclarationKeys, RangeOptions.Default), view.Revision));

    /// <summary>
    /// Returns a value that changes when a faulted replica may be able to resume: after a snapshot, a skipped command or a deletion.
    /// </summary>
    public (long, long, long) ReadRecoveryKeyRevisions() => reader.Read(view => (
        ReadPairs(view, KeyRange.Between(keyLayout.FailureKeys.Start, keyLayout.DeclarationKeys.Start), new RangeOptions { KeysOnly = true })
            .Select(static pair => pair.ModRevision).DefaultIfEmpty().Max(),
        ReadEntryCounter(view)?.CreateRevision ?? 0,
        ReadPairs(view, keyLayout.SchemaKey, new RangeOptions { KeysOnly = true }).FirstOrDefault()?.CreateRevision ?? 0));

    /// <summary>The latest revision at which a chunk was written that is not part of the snapshot; 0 if there is no such chunk.</summary>
    public long ReadOrphanChunkRevision() => reader.Read(view =>
    {
        KeyRange snapshotChunkKeys = keyLayout.ChunkKeysOf(GetSnapshotHeader(view)?.CheckpointRevision ?? 0);
        return ReadPairs(view, keyLayout.ChunkKeys, new RangeOptions { KeysOnly = true }).Where(chunk => !snapshotChunkKeys.Contains(chunk.Key.Span))
            .Select(static chunk => chunk.ModRevision).DefaultIfEmpty().Max();
    });

    private ObjectChangeBatch ReadSnapshotAndEntries(MvccReadTransaction view)
    {
        ObjectSnapshotHeader? header = GetSnapshotHeader(view);
        ObjectLogEntry[] entries = ReadEntriesAfter(view, header?.CheckpointRevision ?? 0);
        if ((header?.EntryCount ?? 0) + entries.Length != (ReadEntryCounter(view)?.Version ?? 0))
        {
            throw new InvalidDataException(
                $"The replicated object '{keyLayout.ObjectName}' cannot be loaded, because some of its keys are missing under the "
                + $"prefix '{ObjectKeyLayout.RootPrefix}{keyLayout.ObjectName}/'. Restore a backup.");
        }
        return new ObjectChangeBatch
        {
            Revision = view.Revision, Entries = entries, SnapshotHeader = header, IsFullLoad = true, SnapshotState = header is null
                ? null
                : ReadSnapshotState(view, header),
            FailedPositions = ReadFailedPositions(view, keyLayout.FailureKeys, 0), OutcomeWatermarkRevision = GetOutcomeWatermark(view),
            HasDeclarationChanges = true,
        };
    }

    // Returns null if an entry is missing, or the object was deleted.
    private ObjectChangeBatch? ReadChangesFromHistory(MvccReadTransaction view, long appliedRevision, long entryCount)
    {
        ChangeBatch batch = view.ReadChanges(new ChangeQuery
        {
            FromRevision = appliedRevision + 1, Key = keyLayout.WatchedRange.Start, RangeEnd = keyLayout.WatchedRange.End!.Value,
            BytesMax = ChangeBatchBytesMax,
        });
        List<ObjectLogEntry> entries = [];
        List<CommandPosition> failedPositions = [];
        ObjectSnapshotHeader? header = null;
        bool hasDeclarationChanges = false;
        (long storedEntryCount, long? outcomeWatermark) = (entryCount, null);
        foreach (StoreChange change in batch.Changes)
        {
            ReadOnlySpan<byte> key = change.Current.Key.Span;
            if (keyLayout.EntryCounterKey.Contains(key))
            {
                if (change.Kind == ChangeKind.Delete)
                    return null;
                storedEntryCount = change.Current.Version;
            }
            else if (keyLayout.DeclarationKeys.Contains(key) || keyLayout.SchemaKey.Contains(key))
            {
                hasDeclarationChanges = true;
            }
            // Skip empty values: the history drops the value of an entry that was deleted later. The count check below detects the gap.
            else if (change.Kind == ChangeKind.Put && !change.Current.Value.IsEmpty)
            {
                if (keyLayout.SnapshotHeaderKey.Contains(key))
                    header = ObjectSnapshotHeader.Decode(MvccQueryAdapter.ToPair(change.Current));
                else if (keyLayout.EntryKeys.Contains(key))
                    entries.Add(ObjectLogEntry.Decode(MvccQueryAdapter.ToPair(change.Current)));
                else if (keyLayout.FailureKeys.Contains(key))
                    failedPositions.AddRange(CommandFailureRecord.Decode(MvccQueryAdapter.ToPair(change.Current)));
                else if (keyLayout.OutcomeWatermarkKey.Contains(key))
                    outcomeWatermark = CommandOutcomeWatermark.Decode(MvccQueryAdapter.ToPair(change.Current));
            }
        }
        return batch.Status == RevisionStatus.Compacted || entryCount + entries.Count != storedEntryCount
            ? null
            : new ObjectChangeBatch
            {
                Revision = batch.NextRevision - 1, Entries = entries, SnapshotHeader = header, FailedPositions = failedPositions,
                OutcomeWatermarkRevision = outcomeWatermark,
                HasDeclarationChanges = hasDeclarationChanges,
            };
    }

    // Used if the history was compacted. The missing entries may still exist as current keys.
    private ObjectChangeBatch? ReadChangesFromCurrentKeys(MvccReadTransaction view, long appliedRevision, long entryCount)
    {
        ObjectLogEntry[] entries = ReadEntriesAfter(view, appliedRevision);
        KeyValue? entryCounter = ReadEntryCounter(view);
        bool wasObjectRecreated = entryCount > 0 && entryCounter?.CreateRevision > appliedRevision;
        return wasObjectRecreated || entryCount + entries.Length != (entryCounter?.Version ?? 0)
            ? null
            : new ObjectChangeBatch
            {
                Revision = view.Revision, Entries = entries, SnapshotHeader = GetSnapshotHeader(view),
                FailedPositions = ReadFailedPositions(view, keyLayout.FailureKeys, appliedRevision),
                OutcomeWatermarkRevision = GetOutcomeWatermark(view), HasDeclarationChanges = true,
            };
    }

    private static CommandPosition[] ReadFailedPositions(MvccReadTransaction view, KeyRange range, long afterRevision) =>
        [.. ReadPairs(view, range, new RangeOptions { ModRevisionMin = afterRevision + 1 }).SelectMany(CommandFailureRecord.Decode)];

    private ObjectLogEntry[] ReadEntriesAfter(MvccReadTransaction view, long revision) =>
    [
        .. ReadPairs(view, keyLayout.EntryKeys, new RangeOptions { ModRevisionMin = revision + 1 })
            .OrderBy(static pair => pair.ModRevision).Select(ObjectLogEntry.Decode),
    ];

    private KeyValue? ReadEntryCounter(MvccReadTransaction view) => ReadPairs(view, keyLayout.EntryCounterKey, RangeOptions.Default).FirstOrDefault();

    private long GetOutcomeWatermark(MvccReadTransaction view) =>
        ReadPairs(view, keyLayout.OutcomeWatermarkKey, RangeOptions.Default) is [var pair] ? CommandOutcomeWatermark.Decode(pair) : 0;

    private ObjectSnapshotHeader? GetSnapshotHeader(MvccReadTransaction view) =>
        ReadPairs(view, keyLayout.SnapshotHeaderKey, RangeOptions.Default) is [var pair] ? ObjectSnapshotHeader.Decode(pair) : null;

    private SerializedState ReadSnapshotState(MvccReadTransaction view, ObjectSnapshotHeader header)
    {
        List<ReadOnlyMemory<byte>> chunks = [];
        while (ReadPairs(view, KeyRange.Single(keyLayout.ChunkKey(header.CheckpointRevision, chunks.Count)), RangeOptions.Default) is [var pair])
            chunks.Add(ObjectValueEnvelope.OpenBodyReader(pair).ReadBytes());
        SerializedState state = header.IsCompressed ? new SerializedState(chunks).Decompress() : new SerializedState(chunks);
        return header.StateHash.Span.SequenceEqual(state.Hash.Span)
            ? state
            : throw new InvalidDataException(
                $"The replicated object '{keyLayout.ObjectName}' cannot be loaded, because keys of its snapshot were deleted from "
                + $"the range {keyLayout.ChunkKeysOf(header.CheckpointRevision)}. Restore a backup.");
    }

    private static KeyValue[] ReadPairs(MvccReadTransaction view, KeyRange range, RangeOptions options) =>
        MvccQueryAdapter.ToPairs(view.Range(MvccQueryAdapter.CreateRangeQuery(range, options)).Items);
}
