namespace RaftKv.Storage.Mvcc;

/// <summary>Reads the history of changes in order, whole revisions at a time.</summary>
internal sealed class ChangeReader(VersionReader versionReader)
{
    // The memory overhead of a change's objects, in addition to its keys and values.
    private const int ChangeOverheadBytes = 256;

    private readonly List<StoreChange> _changes = [];

    public ChangeBatch Read(ChangeQuery query)
    {
        long compactedRevision = versionReader.CompactedRevision;
        if (query.FromRevision < compactedRevision)
            return new ChangeBatch(RevisionStatus.Compacted, [], query.FromRevision, compactedRevision);
        var cursor = new ChangeCursor(versionReader, query.Key.IsEmpty ? null : new KeyInterval(query.Key, query.RangeEnd));
        long bytes = 0;
        int scannedCount = 0;
        (int Count, long Bytes) totalsBeforeRevision = default;
        long lastRevision = query.FromRevision - 1;
        for (bool hasChange = cursor.SeekAtLeast(query.FromRevision, 0); hasChange; hasChange = cursor.MoveNext())
        {
            bool isBatchFull = scannedCount > 0 && (bytes >= query.BytesMax || scannedCount >= query.ChangesMax);
            if (isBatchFull && cursor.Revision != lastRevision)
                return new ChangeBatch(RevisionStatus.Ok, _changes, lastRevision + 1, compactedRevision);
            if (cursor.Revision != lastRevision)
                totalsBeforeRevision = (_changes.Count, bytes);
            lastRevision = cursor.Revision;
            scannedCount++;
            if (!cursor.IsKeyInRange)
                continue;
            KeyValue current = versionReader.ToKeyValue(cursor.Key, cursor.Version, keysOnly: false);
            KeyValue? previous = query.WithPrevious ? ReadPreviousVersion(cursor) : null;
            _changes.Add(new StoreChange(cursor.Kind, cursor.SubRevision, current, previous));
            bytes += current.Key.Length + current.Value.Length + (previous is null ? 0 : previous.Key.Length + previous.Value.Length);
            if (bytes - totalsBeforeRevision.Bytes
                + ((long)ChangeOverheadBytes * (_changes.Count - totalsBeforeRevision.Count)) > query.RevisionBytesMax)
                return new ChangeBatch(RevisionStatus.Ok, _changes[..totalsBeforeRevision.Count], lastRevision, compactedRevision)
                {
                    IsNextTooLarge = true,
                };
        }
        return new ChangeBatch(RevisionStatus.Ok, _changes, Math.Max(query.FromRevision, versionReader.Revision + 1), compactedRevision);
    }

    // Returns the key's version in the previous revision. As in etcd, it is unavailable once that revision is compacted.
    private KeyValue? ReadPreviousVersion(ChangeCursor cursor)
        => cursor.Revision > versionReader.CompactedRevision && cursor.TryGetPreviousVersion(out VersionRecord previous)
            ? versionReader.ToKeyValue(cursor.Key, previous, keysOnly: false)
            : null;
}
