using System.Diagnostics;
using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;
using Compare = RaftKv.Transactions.Compare;

namespace RaftKv.Client.Messages;

/// <summary>Converts requests to etcd's messages. Bytes are copied, so callers may reuse their buffers immediately.</summary>
internal static class RequestMapper
{
    private static readonly RangeOptions DefaultOptions = new();

    public static RangeRequest Range(KeyRange range, RangeOptions? options)
    {
        RangeOptions read = options ?? DefaultOptions;
        RequestChecks.Check(read);
        EtcdKeyRange interval = EtcdKeyRange.Of(range);
        return new RangeRequest
        {
            Key = interval.Key,
            RangeEnd = interval.End,
            Limit = read.Limit,
            Revision = read.Revision,
            // The two enums have the same values.
            SortTarget = (RangeRequest.Types.SortTarget)read.SortBy,
            SortOrder = read.Descending ? RangeRequest.Types.SortOrder.Descend
                : read.SortBy != SortBy.Key ? RangeRequest.Types.SortOrder.Ascend
                : RangeRequest.Types.SortOrder.None,
            Serializable = read.Serializable,
            KeysOnly = read.KeysOnly,
            CountOnly = read.CountOnly,
            MinModRevision = read.ModRevisionMin,
            MaxModRevision = read.ModRevisionMax,
            MinCreateRevision = read.CreateRevisionMin,
            MaxCreateRevision = read.CreateRevisionMax,
        };
    }

    public static PutRequest Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options) => new()
    {
        Key = ByteString.CopyFrom(key.Span),
        Value = ByteString.CopyFrom(value.Span),
        Lease = options?.Lease ?? 0,
        PrevKv = options?.ReturnPrevious ?? false,
        IgnoreValue = options?.KeepsValue ?? false,
        IgnoreLease = options?.KeepsLease ?? false,
    };

    public static DeleteRangeRequest Delete(KeyRange range, bool returnPrevious)
    {
        EtcdKeyRange interval = EtcdKeyRange.Of(range);
        return new DeleteRangeRequest { Key = interval.Key, RangeEnd = interval.End, PrevKv = returnPrevious };
    }

    public static TxnRequest Transact(Transaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        TxnRequest request = new();
        request.Compare.AddRange(transaction.Compares.Select(ToWire));
        request.Success.AddRange(transaction.Success.Select(ToWire));
        request.Failure.AddRange(transaction.Failure.Select(ToWire));
        return request;
    }

    private static RequestOp ToWire(Operation operation) => operation switch
    {
        PutOperation put => new RequestOp
        {
            RequestPut = new PutRequest
            {
                Key = ByteString.CopyFrom(put.Key.Span),
                Value = ByteString.CopyFrom(put.Value.Span),
                Lease = put.Lease,
                PrevKv = put.ReturnPrevious,
                IgnoreValue = put.KeepsValue,
                IgnoreLease = put.KeepsLease,
            },
        },
        DeleteOperation delete => new RequestOp { RequestDeleteRange = Delete(delete.Keys, delete.ReturnPrevious) },
        RangeOperation range => new RequestOp { RequestRange = Range(range.Keys, range.Options) },
        TransactionOperation nested => new RequestOp { RequestTxn = Transact(nested.Transaction) },
        null => throw new ArgumentNullException(nameof(operation)),
        _ => throw new UnreachableException(),
    };

    private static Etcd.Wire.Compare ToWire(Compare compare)
    {
        EtcdKeyRange interval = EtcdKeyRange.Of(compare.Keys);
        Etcd.Wire.Compare message = new()
        {
            Key = interval.Key,
            RangeEnd = interval.End,
            Result = compare.Relation switch
            {
                CompareRelation.Equal => Etcd.Wire.Compare.Types.CompareResult.Equal,
                CompareRelation.NotEqual => Etcd.Wire.Compare.Types.CompareResult.NotEqual,
                CompareRelation.Greater => Etcd.Wire.Compare.Types.CompareResult.Greater,
                _ => Etcd.Wire.Compare.Types.CompareResult.Less,
            },
        };
        switch (compare.Target)
        {
            case CompareTarget.Version:
                (message.Target, message.Version) = (Etcd.Wire.Compare.Types.CompareTarget.Version, compare.Number);
                break;
            case CompareTarget.CreateRevision:
                (message.Target, message.CreateRevision) = (Etcd.Wire.Compare.Types.CompareTarget.Create, compare.Number);
                break;
            case CompareTarget.ModRevision:
                (message.Target, message.ModRevision) = (Etcd.Wire.Compare.Types.CompareTarget.Mod, compare.Number);
                break;
            case CompareTarget.Value:
                (message.Target, message.Value) = (Etcd.Wire.Compare.Types.CompareTarget.Value, ByteString.CopyFrom(compare.Bytes.Span));
                break;
            case CompareTarget.Lease:
                (message.Target, message.Lease) = (Etcd.Wire.Compare.Types.CompareTarget.Lease, compare.Number);
                break;
            default:
                throw new UnreachableException();
        }
        return message;
    }
}
