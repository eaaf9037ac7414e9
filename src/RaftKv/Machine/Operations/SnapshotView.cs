using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>A snapshot, for reads that do not go through the log.</summary>
/// <param name="snapshot">The snapshot.</param>
/// <param name="creationOrderIndex">The index of the snapshot's store, or null to scan.</param>
internal sealed class SnapshotView(MvccReadTransaction snapshot, KeyCreationOrderIndex? creationOrderIndex = null) : IStoreView
{
    public long Revision => snapshot.Revision;

    public long CompactedRevision => snapshot.CompactedRevision;

    /// <exception cref="CompactedException">The query asks for a value that was dropped.</exception>
    public Storage.Mvcc.RangeResult Range(RangeQuery query)
    {
        Storage.Mvcc.RangeResult result = creationOrderIndex?.TryReadRange(snapshot, query) ?? snapshot.Range(query);
        if (!query.KeysOnly)
            DroppedValueDetector.ThrowIfDropped(snapshot, query.Revision, result.Items);
        return result;
    }

    public KeyMetadata GetMetadata(ReadOnlySpan<byte> key) => snapshot.GetMetadata(key);

    public bool? TestKeys(KeyInterval interval, bool readsValues, KeyPredicate test) => snapshot.TestKeys(interval, readsValues, test);

    public bool HasLease(long id) => snapshot.GetBlob(BlobNames.ForLease(id)) is not null;
}
