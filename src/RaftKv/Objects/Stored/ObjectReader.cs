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
    /// <param name="count">How many entries there were up to it.</param>
    public ObjectChanges ReadAfter(long applied, long count) => reader.Read(view =>
    {
        if (view.Revision == applied)
            return new ObjectChanges { Revision = applied, Entries = [] };
        if (view.Revision < applied)
            return ReadAll(view);
        return (applied + 1 < view.CompactedRevision ? ReadKeys(view, applied, count) : ReadHistory(view, applied, count)) ?? ReadAll(view);
    });

    /// <summary>The state of a snapshot; null if another has taken its place.</summary>
    public byte[]? ReadState(long revision) =>
        reader.Read(view => Header(view) is { } header && header.Revision == revision ? State(view, header) : null);

    private ObjectChanges ReadAll(MvccReadTransaction view)
    {
        SnapshotHeader? header = Header(view);
        ObjectEntry[] entries = EntriesAfter(view, header?.Revision ?? 0);
        if ((header?.Count ?? 0) + entries.Length != (Counter(view)?.Version ?? 0))
            throw new InvalidDataException($"Some of its keys are missing below '{ObjectKeys.Root}{keys.Name}/'. Restore a backup.");
        return new ObjectChanges
        {
            Revision = view.Revision, Entries = entries, Header = header, IsWhole = true, State = header is null ? null : State(view, header),
        };
    }

    // Null if an entry is missing, or the object was deleted.
    private ObjectChanges? ReadHistory(MvccReadTransaction view, long applied, long count)
    {
        ChangeBatch read = view.ReadChanges(new ChangeQuery
        {
            FromRevision = applied + 1, Key = keys.Followed.Start, RangeEnd = keys.Followed.End!.Value, BytesMax = ChangeBytesMax,
        });
        List<ObjectEntry> entries = [];
        SnapshotHeader? header = null;
        long counted = count;
        foreach (StoreChange change in read.Changes)
        {
            ReadOnlySpan<byte> key = change.Current.Key.Span;
            if (keys.Counter.Contains(key))
            {
                if (change.Kind == ChangeKind.Delete)
                    return null;
                counted = change.Current.Version;
            }
            // The value of an entry that has been deleted since may have left the history.
            else if (change.Kind == ChangeKind.Put && !change.Current.Value.IsEmpty)
            {
                if (keys.Header.Contains(key))
                    header = SnapshotHeader.Read(Queries.Pair(change.Current));
                else if (keys.Entries.Contains(key))
                    entries.Add(ObjectEntry.Read(Queries.Pair(change.Current)));
            }
        }
        return read.Status == RevisionStatus.Compacted || count + entries.Count != counted
            ? null
            : new ObjectChanges { Revision = read.NextRevision - 1, Entries = entries, Header = header };
    }

    // The history was compacted, but the entries may all be there as keys.
    private ObjectChanges? ReadKeys(MvccReadTransaction view, long applied, long count)
    {
        ObjectEntry[] entries = EntriesAfter(view, applied);
        KeyValue? counter = Counter(view);
        bool wasDeleted = count > 0 && counter?.CreateRevision > applied;
        return wasDeleted || count + entries.Length != (counter?.Version ?? 0)
            ? null
            : new ObjectChanges { Revision = view.Revision, Entries = entries, Header = Header(view) };
    }

    private ObjectEntry[] EntriesAfter(MvccReadTransaction view, long revision) =>
    [
        .. Pairs(view, keys.Entries, new RangeOptions { ModRevisionMin = revision + 1 })
            .OrderBy(static pair => pair.ModRevision).Select(ObjectEntry.Read),
    ];

    private KeyValue? Counter(MvccReadTransaction view) => Pairs(view, keys.Counter, RangeOptions.Default).FirstOrDefault();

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
