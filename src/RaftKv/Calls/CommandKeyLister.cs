using RaftKv.Commands;
using RaftKv.Node.Limits;
using RaftKv.Transactions;

namespace RaftKv.Calls;

/// <summary>Lists what a command reads or changes in any branch, which decides whether it may pass other writes.</summary>
internal static class CommandKeyLister
{
    /// <summary>The keys of the command that a writer has encoded.</summary>
    public static LazyWriteKeys OfEncoded(FieldWriter writer) =>
        new(writer, static writer => Of(StoreProposer.DecodeCommand(((FieldWriter)writer).GetWrittenBytes())));

    public static LazyWriteKeys OfRange(KeyRange range) => new(range, static range => new WriteKeys().Add((KeyRange)range));

    public static WriteKeys Of(StoreCommand command) => command switch
    {
        PutCommand put => new WriteKeys().Add(put.Operation),
        OperationCommand operation => new WriteKeys().Add(operation.Operation),
        GrantLeaseCommand { HasRandomId: true } or CompactCommand or ChangeAlarmCommand => new WriteKeys(),
        GrantLeaseCommand grant => new WriteKeys().AddLease(grant.LeaseId),
        UpdateRecordsCommand => new WriteKeys().AddRecords(),
        RevokeLeaseCommand { Keys: { } keys } revocation => keys.Aggregate(new WriteKeys().AddLease(revocation.LeaseId), Add),
        // The keys of another revocation or of an erasure are known only when it is applied.
        _ => new WriteKeys().AddEverything(),
    };

    public static WriteKeys Add(this WriteKeys keys, KeyRange range) => keys.AddRange(range.Start.Span, range.End);

    /// <summary>Adds a put. Unrelated expiring keys share a lease, so such a lease does not count.</summary>
    public static WriteKeys AddPut(this WriteKeys keys, ReadOnlySpan<byte> key, long lease) =>
        lease == 0 || TtlLeaseIdRange.Contains(lease) ? keys.AddKey(key) : keys.AddKey(key).AddLease(lease);

    private static WriteKeys Add(this WriteKeys keys, Operation operation) => operation switch
    {
        PutOperation put => keys.AddPut(put.Key.Span, put.Lease),
        DeleteOperation delete => keys.Add(delete.Keys),
        RangeOperation range => keys.Add(range.Keys),
        TransactionOperation nested => keys.Add(nested.Transaction),
    };

    private static WriteKeys Add(this WriteKeys keys, Transaction transaction)
    {
        foreach (Compare compare in transaction.Compares)
            keys.Add(compare.Keys);
        foreach (Operation operation in transaction.Success.Concat(transaction.Failure))
            keys.Add(operation);
        return keys;
    }
}
