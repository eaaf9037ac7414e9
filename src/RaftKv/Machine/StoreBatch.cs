using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The uncommitted state of one batch, as its operations read and write it.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="leases">The leases, including the batch's changes.</param>
/// <param name="goesOn">Called between the steps of long work. It throws to abandon the batch.</param>
internal sealed class StoreBatch(MvccWriteTransaction transaction, StoredLeases leases, Action? goesOn = null) : IStoreView, IStoreWriter
{
    // About a millisecond of work.
    private const int KeysAtOnce = 4096;

    public TableJournal? Journal { get; init; }

    public long Revision => transaction.Revision;

    public long CompactedRevision => transaction.CompactedRevision;

    public Storage.Mvcc.RangeResult Range(RangeQuery query) => transaction.Range(query);

    public KeyMetadata GetMetadata(ReadOnlySpan<byte> key) => transaction.GetMetadata(key);

    public bool HasLease(long id) => leases.Has(id);

    public void Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, long lease)
    {
        long revision = transaction.Put(key.Span, value.Span, lease);
        Journal?.NotePut(key.Span, value.Span, revision);
    }

    public long Delete(KeyRange keys)
    {
        (ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) = (Queries.Start(keys), Queries.End(keys));
        long deleted = 0;
        for (int some = transaction.DeleteFirst(start, end, KeysAtOnce); some > 0; some = transaction.DeleteFirst(start, end, KeysAtOnce))
        {
            deleted += some;
            if (keys.IsSingle)
                break;
            goesOn?.Invoke();
        }
        return deleted;
    }
}
