using Google.Protobuf;
using RaftKv.Calls;
using RaftKv.Etcd;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Limits;

namespace RaftKv.Client.Writing;

/// <summary>Like <see cref="CommandKeyLister"/>, for the messages of the etcd API.</summary>
internal static class RequestKeyLister
{
    public static LazyWriteKeys Of(IMessage request) => new(request, static request => Add(new WriteKeys(), request));

    private static WriteKeys Add(WriteKeys keys, object? message) => message switch
    {
        SessionWrite write => Add(keys, write.Put ?? write.Txn ?? (object)write.DeleteRange),
        RequestOp step => Add(keys, step.RequestPut ?? step.RequestTxn ?? step.RequestRange ?? (object)step.RequestDeleteRange),
        PutRequest put => keys.AddPut(put.Key.Span, put.Lease),
        DeleteRangeRequest delete => keys.Add(EtcdMessageConverter.Range(delete.Key, delete.RangeEnd)),
        RangeRequest range => keys.Add(EtcdMessageConverter.Range(range.Key, range.RangeEnd)),
        Compare compare => keys.Add(EtcdMessageConverter.Range(compare.Key, compare.RangeEnd)),
        TxnRequest transaction => transaction.Compare.Concat<object>(transaction.Success).Concat(transaction.Failure).Aggregate(keys, Add),
        _ => keys.AddEverything(),
    };
}
