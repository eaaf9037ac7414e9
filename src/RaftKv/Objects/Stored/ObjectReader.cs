using System.Security.Cryptography;
using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Objects;

/// <summary>Reads an object's keys from this member's store. Each call sees one revision.</summary>
/// <remarks>Calls throw <see cref="RaftKvException"/> as reads do, and <see cref="InvalidDataException"/> for what is not an object's.</remarks>
internal sealed class ObjectReader(StoreReader reader, ObjectKeys keys)
{
    // Queries wait while so much is applied.
    private const long ChangeBytesMax = 256 * 1024;

    /// <summary>The snapshot, and all entries after it.</summary>
    public ObjectChanges ReadAll() => reader.Read(ReadAll);

    /// <summary>Some of what came after a revision; all that there is, if the entries since then are not all there.</summary>
    /// <param name="applied">The revision.</param>
    /// <param name="snapshot">The revision of the newest snapshot that the replica has met; 0 for none.</param>
    public ObjectChanges ReadAfter(long applied, long snapshot) => reader.Read(view =>
    {
        if (view.Revision == applied)
            return new ObjectChanges { Revision = applied, Entries = [] };
        if (view.Revision < applied)
            return ReadAll(view);
        return (applied + 1 < view.CompactedRevision ? ReadKeys(view, applied, snapshot) : ReadHistory(view, applied, snapshot)) ?? ReadAll(view);
    });

    /// <summary>The state of a snapshot; null if another has taken its place.</summary>
    public byte[]? ReadState(long revision) =>
        reader.Read(view => Header(view) is { } header && header.Revision == revision ? State(view, header) : null);

    private ObjectChanges ReadAll(MvccReadTransaction view)
    {
        SnapshotHeader? header = Header(view);
        return new ObjectChanges
        {
            Revision = view.Revision,
            Entries = EntriesAfter(view, header?.Revision ?? 0),
            Header = header,
            IsWhole = true,
            State = header is null ? null : State(view, header),
        };
    }

    private ObjectChanges? ReadHistory(MvccReadTransaction view, long applied, long snapshot)
    {
        ChangeBatch read = view.ReadChanges(new ChangeQuery
        {
            FromRevision = applied + 1, Key = keys.Followed.Start, RangeEnd = keys.Followed.End!.Value, BytesMax = ChangeBytesMax,
        });
        if (read.Status == RevisionStatus.Compacted)
            return ReadKeys(view, applied, snapshot);
        List<KeyValue> entries = [];
        SnapshotHeader? header = null;
        foreach (StoreChange change in read.Changes)
        {
            KeyValue pair = Queries.Pair(change.Current);
            bool isHeader = keys.Header.Contains(pair.Key.Span);
            if (change.Kind == ChangeKind.Delete)
            {
                // Replicas delete only what a snapshot holds. After anybody else, what is left in the store counts, as for one that starts now.
                if (isHeader || keys.EntryOf(pair.Key.Span).Seen >= (header?.Revision ?? snapshot))
                    return null;
            }
            else if (isHeader)
            {
                header = SnapshotHeader.Read(pair);
            }
            else if (pair.Value.IsEmpty)
            {
                // It has been deleted since, and its value has left the history.
                return null;
            }
            else if (keys.Entries.Contains(pair.Key.Span))
            {
                entries.Add(pair);
            }
        }
        return new ObjectChanges { Revision = read.NextRevision - 1, Entries = entries, Header = header };
    }

    // The history was compacted. The entries are still there as keys, unless a snapshot holds some of them.
    private ObjectChanges? ReadKeys(MvccReadTransaction view, long applied, long snapshot)
    {
        SnapshotHeader? header = Header(view);
        long held = header?.Revision ?? 0;
        return held < snapshot || held > applied
            ? null
            : new ObjectChanges { Revision = view.Revision, Entries = EntriesAfter(view, applied), Header = held > snapshot ? header : null };
    }

    private KeyValue[] EntriesAfter(MvccReadTransaction view, long revision) =>
        [.. Pairs(view, keys.Entries, new RangeOptions { ModRevisionMin = revision + 1 }).OrderBy(static entry => entry.ModRevision)];

    private SnapshotHeader? Header(MvccReadTransaction view) =>
        Pairs(view, keys.Header, RangeOptions.Default) is [var pair] ? SnapshotHeader.Read(pair) : null;

    private byte[] State(MvccReadTransaction view, SnapshotHeader header)
    {
        byte[] state = new byte[header.Length];
        int length = 0;
        for (int index = 0; Pairs(view, KeyRange.Single(keys.Chunk(header.Revision, index)), RangeOptions.Default) is [var pair]; index++)
        {
            ReadOnlyMemory<byte> chunk = ObjectValue.Open(pair).Bytes();
            length += chunk.TryCopyTo(state.AsMemory(length)) ? chunk.Length : 0;
        }
        return header.Hash.Span.SequenceEqual(SHA256.HashData(state))
            ? state
            : throw new InvalidDataException($"Keys of its snapshot were deleted from {keys.ChunksOf(header.Revision)}. Restore a backup.");
    }

    private static KeyValue[] Pairs(MvccReadTransaction view, KeyRange range, RangeOptions options) =>
        Queries.Pairs(view.Range(Queries.Range(range, options)).Items);
}
