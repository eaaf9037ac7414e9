using System.Diagnostics;
using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;
using Compare = RaftKv.Transactions.Compare;

namespace RaftKv.Client.Messages;

/// <summary>Converts requests to etcd's messages. Bytes are copied, so callers may reuse their buffers immediately.</summary>
internal static class EtcdRequestMapper
{
    /// <summary>The deepest nesting of transactions. Protobuf for .NET parses 100 levels of messages, and a transaction takes two.</summary>
    public const int NestingDepthMax = 48;

    private static readonly RangeOptions DefaultOptions = new();

    public static RangeRequest ToRangeRequest(KeyRange range, RangeOptions? options)
    {
        RangeOptions rangeOptions = options ?? DefaultOptions;
        ClientRequestValidator.Check(rangeOptions);
        EtcdKeyRange wireRange = EtcdKeyRange.Of(range);
        return new RangeRequest
        {
            Key = wireRange.Key,
            RangeEnd = wireRange.End,
            Limit = rangeOptions.Limit,
            Revision = rangeOptions.Revision,
            // The two enums have the same values.
            SortTarget = (RangeRequest.Types.SortTarget)rangeOptions.SortBy,
            SortOrder = rangeOptions.Descending ? RangeRequest.Types.SortOrder.Descend
                : rangeOptions.SortBy != SortBy.Key ? RangeRequest.Types.SortOrder.Ascend
                : RangeRequest.Types.SortOrder.None,
            Serializable = rangeOptions.Serializable,
            KeysOnly = rangeOptions.KeysOnly,
            CountOnly = rangeOptions.CountOnly,
            MinModRevision = rangeOptions.ModRevisionMin,
            MaxModRevision = rangeOptions.ModRevisionMax,
            MinCreateRevision = rangeOptions.CreateRevisionMin,
            MaxCreateRevision = rangeOptions.CreateRevisionMax,
        };
    }

    public static PutRequest ToPutRequest(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options) => new()
    {
        Key = ByteString.CopyFrom(key.Span),
        Value = ByteString.CopyFrom(value.Span),
        Lease = options?.Lease ?? 0,
        PrevKv = options?.ReturnPrevious ?? false,
        IgnoreValue = options?.KeepsValue ?? false,
        IgnoreLease = options?.KeepsLease ?? false,
    };

    public static DeleteRangeRequest ToDeleteRequest(KeyRange range, bool returnPrevious)
    {
        EtcdKeyRange wireRange = EtcdKeyRange.Of(range);
        range.CheckDeletable();
        return new DeleteRangeRequest { Key = wireRange.Key, RangeEnd = wireRange.End, PrevKv = returnPrevious };
    }

    public static TxnRequest ToTxnRequest(Transaction transaction, int depth = 0)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        if (depth > NestingDepthMax)
        {
            throw new InvalidRequestException(
                RequestError.TooManyOperations, $"The transaction exceeds the client's maximum nesting depth of {NestingDepthMax}.");
        }
        TxnRequest request = new();
        request.Compare.AddRange(transaction.Compares.Select(ToWire));
        request.Success.AddRange(transaction.Success.Select(operation => ToWire(operation, depth)));
        request.Failure.AddRange(transaction.Failure.Select(operation => ToWire(operation, depth)));
        return request;
    }

    private static RequestOp ToWire(Operation operation, int depth) => operation switch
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
        DeleteOperation delete => new RequestOp { RequestDeleteRange = ToDeleteRequest(delete.Keys, delete.ReturnPrevious) },
        RangeOperation range => new RequestOp { RequestRange = ToRangeRequest(range.Keys, range.Options) },
        TransactionOperation nested => new RequestOp { RequestTxn = ToTxnRequest(nested.Transaction, depth + 1) },
        null => throw new ArgumentNullException(nameof(operation)),
    };

    private static Etcd.Wire.Compare ToWire(Compare compare)
    {
        EtcdKeyRange wireRange = EtcdKeyRange.Of(compare.Keys);
        Etcd.Wire.Compare message = new()
        {
            Key = wireRange.Key,
            RangeEnd = wireRange.End,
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
