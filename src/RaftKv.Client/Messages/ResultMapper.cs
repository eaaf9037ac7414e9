using System.Diagnostics;
using Google.Protobuf.Collections;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Messages;

/// <summary>Converts etcd's responses to the store's types. Message bytes are never modified, so they are shared instead of copied.</summary>
internal static class ResultMapper
{
    public static KeyValue Pair(Etcd.Wire.KeyValue pair) => new()
    {
        Key = pair.Key.Memory,
        Value = pair.Value.Memory,
        CreateRevision = pair.CreateRevision,
        ModRevision = pair.ModRevision,
        Version = pair.Version,
        Lease = pair.Lease,
    };

    public static PutResult Put(PutResponse response, long revision) =>
        new() { Revision = revision, Previous = response.PrevKv is { } previous ? Pair(previous) : null };

    public static DeleteResult Delete(DeleteRangeResponse response, long revision) =>
        new() { Revision = revision, Deleted = response.Deleted, Previous = Pairs(response.PrevKvs) };

    public static RangeResult Range(RangeResponse response, long revision) =>
        new() { Revision = revision, Items = Pairs(response.Kvs), Count = response.Count, More = response.More };

    /// <summary>
    /// Converts a transaction's response. Nested transactions carry no revision, so each operation's revision is computed here. It is the previous
    /// revision up to the first change, and the transaction's revision from then on.
    /// </summary>
    public static TransactionResult Transact(TxnResponse response)
    {
        long revision = response.Header.Revision;
        long currentRevision = HasChanges(response) ? revision - 1 : revision;
        return Transact(response, revision, ref currentRevision);
    }

    public static WatchEvent Event(Event change) => new()
    {
        Kind = change.Type == Etcd.Wire.Event.Types.EventType.Delete ? WatchEventKind.Delete : WatchEventKind.Put,
        Key = change.Kv.Key.Memory,
        Revision = change.Kv.ModRevision,
        Current = change.Type == Etcd.Wire.Event.Types.EventType.Delete ? null : Pair(change.Kv),
        Previous = change.PrevKv is { } previous ? Pair(previous) : null,
    };

    private static KeyValue[] Pairs(RepeatedField<Etcd.Wire.KeyValue> pairs)
    {
        if (pairs.Count == 0)
            return [];
        KeyValue[] all = new KeyValue[pairs.Count];
        for (int index = 0; index < all.Length; index++)
            all[index] = Pair(pairs[index]);
        return all;
    }

    private static TransactionResult Transact(TxnResponse response, long revision, ref long currentRevision)
    {
        OperationResult[] results = new OperationResult[response.Responses.Count];
        for (int index = 0; index < results.Length; index++)
        {
            ResponseOp operation = response.Responses[index];
            currentRevision = IsChange(operation) ? revision : currentRevision;
            results[index] = operation.ResponseCase switch
            {
                ResponseOp.ResponseOneofCase.ResponsePut => Put(operation.ResponsePut, currentRevision),
                ResponseOp.ResponseOneofCase.ResponseDeleteRange => Delete(operation.ResponseDeleteRange, currentRevision),
                ResponseOp.ResponseOneofCase.ResponseRange => Range(operation.ResponseRange, currentRevision),
                ResponseOp.ResponseOneofCase.ResponseTxn => Transact(operation.ResponseTxn, revision, ref currentRevision),
                _ => throw new UnreachableException(),
            };
        }
        return new TransactionResult { Revision = currentRevision, Succeeded = response.Succeeded, Results = results };
    }

    private static bool HasChanges(TxnResponse response) => response.Responses.Any(operation =>
        IsChange(operation) || (operation.ResponseCase == ResponseOp.ResponseOneofCase.ResponseTxn && HasChanges(operation.ResponseTxn)));

    private static bool IsChange(ResponseOp operation) => operation.ResponseCase == ResponseOp.ResponseOneofCase.ResponsePut
        || operation is { ResponseCase: ResponseOp.ResponseOneofCase.ResponseDeleteRange, ResponseDeleteRange.Deleted: > 0 };
}
