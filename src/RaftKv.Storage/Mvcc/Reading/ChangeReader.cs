namespace RaftKv.Storage.Mvcc;

/// <summary>Reads the history of changes in order, whole revisions at a time.</summary>
internal sealed class ChangeReader(VersionReader versions)
{
    // The memory overhead of a change's objects, in addition to its keys and values.
    private const int ChangeOverheadBytes = 256;

    private readonly List<StoreChange> _changes = [];

    public ChangeBatch Read(ChangeQuery query)
    {
        long compacted = versions.CompactedRevision;
        if (query.FromRevision < compacted)
            return new ChangeBatch(RevisionStatus.Compacted, [], query.FromRevision, compacted);
        var scan = new ChangeCursor(versions, query.Key.IsEmpty ? null : new KeyInterval(query.Key, query.RangeEnd));
        long bytes = 0;
        int scannedCount = 0;
        (int Count, long Bytes) beforeRevision = default;
        long lastRevision = query.FromRevision - 1;
        for (bool found = scan.SeekAtLeast(query.FromRevision, 0); found; found = scan.MoveNext())
        {
            bool isFull = scannedCount > 0 && (bytes >= query.BytesMax || scannedCount >= query.ChangesMax);
            if (isFull && scan.Revision != lastRevision)
                return new ChangeBatch(RevisionStatus.Ok, _changes, lastRevision + 1, compacted);
            if (scan.Revision != lastRevision)
                beforeRevision = (_changes.Count, bytes);
            lastRevision = scan.Revision;
            scannedCount++;
            if (!scan.IsInRange)
                continue;
            KeyValue current = versions.Materialize(scan.Key, scan.Version, keysOnly: false);
            KeyValue? previous = query.WithPrevious ? ReadPreviousVersion(scan) : null;
            _changes.Add(new StoreChange(scan.Kind, scan.SubRevision, current, previous));
            bytes += current.Key.Length + current.Value.Length + (previous is null ? 0 : previous.Key.Length + previous.Value.Length);
            if (bytes - beforeRevision.Bytes + ((long)ChangeOverheadBytes * (_changes.Count - beforeRevision.Count)) > query.RevisionBytesMax)
                return new ChangeBatch(RevisionStatus.Ok, _changes[..beforeRevision.Count], lastRevision, compacted) { IsNextTooLarge = true };
        }
        return new ChangeBatch(RevisionStatus.Ok, _changes, Math.Max(query.FromRevision, versions.Revision + 1), compacted);
    }

    // Returns the key's version in the previous revision. As in etcd, it is unavailable once that revision is compacted.
    private KeyValue? ReadPreviousVersion(ChangeCursor scan)
        => scan.Revision > versions.CompactedRevision && scan.TryGetPrevious(out VersionRecord previous)
            ? versions.Materialize(scan.Key, previous, keysOnly: false)
            : null;
}
