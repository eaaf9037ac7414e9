using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The uncommitted state of one batch, as its operations read and write it.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="leases">The leases, including the batch's changes.</param>
/// <param name="throwIfAborted">Called between the steps of long work. It throws to abandon the batch.</param>
internal sealed class WriteBatchStoreView(MvccWriteTransaction transaction, StoredLeaseTable leases, Action? throwIfAborted = null)
    : IStoreView, IStoreWriter
{
    // About a millisecond of work.
    private const int KeysPerStep = 4096;

    public MetadataChangeJournal? Journal { get; init; }

    public long Revision => transaction.Revision;

    public long CompactedRevision => transaction.CompactedRevision;

    public Storage.Mvcc.RangeResult Range(RangeQuery query) => transaction.Range(query);

    public KeyMetadata GetMetadata(ReadOnlySpan<byte> key) => transaction.GetMetadata(key);

    public bool? TestKeys(KeyInterval interval, bool readsValues, KeyPredicate test) => transaction.TestKeys(interval, readsValues, test);

    public bool HasLease(long id) => leases.Exists(id);

    public void Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, long leaseId)
    {
        long revision = transaction.Put(key.Span, value.Span, leaseId);
        Journal?.AddPutIfValueEmpty(key.Span, value.Span, revision);
    }

    public long Delete(KeyRange keyRange)
    {
        (ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) = (MvccQueryAdapter.EncodeStart(keyRange), MvccQueryAdapter.EncodeEnd(keyRange));
        long deletedCount = 0;
        for (int deletedInStep = transaction.DeleteFirst(start, end, KeysPerStep); deletedInStep > 0; deletedInStep =
            transaction.DeleteFirst(start, end, KeysPerStep))
        {
            deletedCount += deletedInStep;
            if (keyRange.IsSingle)
                break;
            throwIfAborted?.Invoke();
        }
        return deletedCount;
    }
}
