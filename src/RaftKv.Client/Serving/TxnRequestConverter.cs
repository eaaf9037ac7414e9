using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;
using Compare = RaftKv.Transactions.Compare;

namespace RaftKv.Etcd.Services;

/// <summary>Converts etcd's transaction requests to the store's transactions.</summary>
internal static class TxnRequestConverter
{
    private static readonly PutOptions DefaultPutOptions = new();

    public static Transaction Read(TxnRequest request) =>
        Transaction.When([.. request.Compare.Select(Read)]).Then([.. request.Success.Select(Read)]).Else([.. request.Failure.Select(Read)]);

    public static PutOptions ToOptions(PutRequest put)
    {
        if (put.Key.IsEmpty)
            throw EtcdErrorStatus.KeyNotProvided.ToException();
        if (put.IgnoreValue && !put.Value.IsEmpty)
            throw EtcdErrorStatus.ValueProvided.ToException();
        if (put.IgnoreLease && put.Lease != 0)
            throw EtcdErrorStatus.LeaseProvided.ToException();
        if (put is { PrevKv: false, Lease: 0, IgnoreValue: false, IgnoreLease: false })
            return DefaultPutOptions;
        return new PutOptions
        {
            ReturnPrevious = put.PrevKv,
            Lease = put.Lease,
            KeepsValue = put.IgnoreValue,
            KeepsLease = put.IgnoreLease,
        };
    }

    public static RangeOptions ToOptions(RangeRequest range)
    {
        if (!Enum.IsDefined(range.SortOrder) || !Enum.IsDefined(range.SortTarget))
            throw EtcdErrorStatus.InvalidSortOption.ToException();
        return new RangeOptions
        {
            Limit = (int)Math.Clamp(range.Limit, 0, int.MaxValue),
            Revision = Math.Max(0, range.Revision),
            Serializable = range.Serializable,
            KeysOnly = range.KeysOnly,
            CountOnly = range.CountOnly,
            // The two enums have the same values.
            SortBy = (SortBy)range.SortTarget,
            Descending = range.SortOrder == RangeRequest.Types.SortOrder.Descend,
            // A negative minimum matches all keys. A negative maximum matches none, like 1, because no key has revision 1.
            ModRevisionMin = Math.Max(0, range.MinModRevision),
            ModRevisionMax = range.MaxModRevision < 0 ? 1 : range.MaxModRevision,
            CreateRevisionMin = Math.Max(0, range.MinCreateRevision),
            CreateRevisionMax = range.MaxCreateRevision < 0 ? 1 : range.MaxCreateRevision,
        };
    }

    private static Operation Read(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => Read(operation.RequestRange),
        RequestOp.RequestOneofCase.RequestPut =>
            Operation.Put(operation.RequestPut.Key.Memory, operation.RequestPut.Value.Memory, ToOptions(operation.RequestPut)),
        RequestOp.RequestOneofCase.RequestDeleteRange => Read(operation.RequestDeleteRange),
        RequestOp.RequestOneofCase.RequestTxn => Operation.Nested(Read(operation.RequestTxn)),
        _ => throw EtcdErrorStatus.KeyNotFound.ToException(),
    };

    private static Operation Read(RangeRequest range) => Operation.Range(EtcdMessageConverter.Range(range.Key, range.RangeEnd), ToOptions(range));

    private static Operation Read(DeleteRangeRequest delete) =>
        Operation.Delete(EtcdMessageConverter.Range(delete.Key, delete.RangeEnd), new DeleteOptions { ReturnPrevious = delete.PrevKv });

    private static Compare Read(Wire.Compare compare)
    {
        KeyRange keys = EtcdMessageConverter.Range(compare.Key, compare.RangeEnd);
        return compare.Target switch
        {
            Wire.Compare.Types.CompareTarget.Version => ToCompare(Compare.Version(keys), compare, compare.Version),
            Wire.Compare.Types.CompareTarget.Create => ToCompare(Compare.CreateRevision(keys), compare, compare.CreateRevision),
            Wire.Compare.Types.CompareTarget.Mod => ToCompare(Compare.ModRevision(keys), compare, compare.ModRevision),
            Wire.Compare.Types.CompareTarget.Value => ToCompare(Compare.Value(keys), compare),
            _ => ToCompare(Compare.Lease(keys), compare, compare.Lease),
        };
    }

    private static Compare ToCompare(CompareNumber operand, Wire.Compare compare, long number) => compare.Result switch
    {
        Wire.Compare.Types.CompareResult.Greater => operand.Greater(number),
        Wire.Compare.Types.CompareResult.Less => operand.Less(number),
        Wire.Compare.Types.CompareResult.NotEqual => operand.NotEqual(number),
        _ => operand.Equal(number),
    };

    private static Compare ToCompare(CompareValue operand, Wire.Compare compare) => compare.Result switch
    {
        Wire.Compare.Types.CompareResult.Greater => operand.Greater(compare.Value.Memory),
        Wire.Compare.Types.CompareResult.Less => operand.Less(compare.Value.Memory),
        Wire.Compare.Types.CompareResult.NotEqual => operand.NotEqual(compare.Value.Memory),
        _ => operand.Equal(compare.Value.Memory),
    };
}
