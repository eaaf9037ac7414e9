using System.Diagnostics;
using Google.Protobuf.Collections;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Messages;

/// <summary>Converts etcd's responses to the store's types. Message bytes are never modified, so they are shared instead of copied.</summary>
internal static class EtcdResponseMapper
{
    public static KeyValue ToKeyValue(Etcd.Wire.KeyValue pair) => new()
    {
        Key = pair.Key.Memory,
        Value = pair.Value.Memory,
        CreateRevision = pair.CreateRevision,
        ModRevision = pair.ModRevision,
        Version = pair.Version,
        Lease = pair.Lease,
    };

    public static PutResult ToPutResult(PutResponse response, long revision) =>
        new() { Revision = revision, Previous = response.PrevKv is { } previous ? ToKeyValue(previous) : null };

    public static DeleteResult ToDeleteResult(DeleteRangeResponse response, long revision) =>
        new() { Revision = revision, Deleted = response.Deleted, Previous = ToKeyValues(response.PrevKvs) };

    public static RangeResult ToRangeResult(RangeResponse response, long revision) =>
        new() { Revision = revision, Items = ToKeyValues(response.Kvs), Count = response.Count, More = response.More };

    /// <summary>
    /// Converts a transaction's response. Nested transactions carry no revision, so each operation's revision is computed here. It is the previous
    /// revision up to the first change, and the transaction's revision from then on.
    /// </summary>
    public static TransactionResult ToTransactionResult(TxnResponse response)
    {
        long revision = response.Header.Revision;
        long operationRevision = HasChanges(response) ? revision - 1 : revision;
        return ToTransactionResult(response, revision, ref operationRevision);
    }

    public static WatchEvent ToWatchEvent(Event change) => new()
    {
        Kind = change.Type == Etcd.Wire.Event.Types.EventType.Delete ? WatchEventKind.Delete : WatchEventKind.Put,
        Key = change.Kv.Key.Memory,
        Revision = change.Kv.ModRevision,
        Current = change.Type == Etcd.Wire.Event.Types.EventType.Delete ? null : ToKeyValue(change.Kv),
        Previous = change.PrevKv is { } previous ? ToKeyValue(previous) : null,
    };

    private static KeyValue[] ToKeyValues(RepeatedField<Etcd.Wire.KeyValue> pairs)
    {
        if (pairs.Count == 0)
            return [];
        KeyValue[] keyValues = new KeyValue[pairs.Count];
        for (int index = 0; index < keyValues.Length; index++)
            keyValues[index] = ToKeyValue(pairs[index]);
        return keyValues;
    }

    private static TransactionResult ToTransactionResult(TxnResponse response, long revision, ref long operationRevision)
    {
        OperationResult[] results = new OperationResult[response.Responses.Count];
        for (int index = 0; index < results.Length; index++)
        {
            ResponseOp operation = response.Responses[index];
            operationRevision = IsChange(operation) ? revision : operationRevision;
            results[index] = operation.ResponseCase switch
            {
                ResponseOp.ResponseOneofCase.ResponsePut => ToPutResult(operation.ResponsePut, operationRevision),
                ResponseOp.ResponseOneofCase.ResponseDeleteRange => ToDeleteResult(operation.ResponseDeleteRange, operationRevision),
                ResponseOp.ResponseOneofCase.ResponseRange => ToRangeResult(operation.ResponseRange, operationRevision),
                ResponseOp.ResponseOneofCase.ResponseTxn => ToTransactionResult(operation.ResponseTxn, revision, ref operationRevision),
                _ => throw new UnreachableException(),
            };
        }
        return new TransactionResult { Revision = operationRevision, Succeeded = response.Succeeded, Results = results };
    }

    private static bool HasChanges(TxnResponse response) => response.Responses.Any(operation =>
        IsChange(operation) || (operation.ResponseCase == ResponseOp.ResponseOneofCase.ResponseTxn && HasChanges(operation.ResponseTxn)));

    private static bool IsChange(ResponseOp operation) => operation.ResponseCase == ResponseOp.ResponseOneofCase.ResponsePut
        || operation is { ResponseCase: ResponseOp.ResponseOneofCase.ResponseDeleteRange, ResponseDeleteRange.Deleted: > 0 };
}
