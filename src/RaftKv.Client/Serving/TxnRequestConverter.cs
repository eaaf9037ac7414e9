using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;
using Compare = RaftKv.Transactions.Compare;

namespace RaftKv.Etcd.Services;

/// <summary>Converts etcd's transaction requests to the store's transactions.</summary>
internal static class TxnRequestConverter
{
    private static readonly PutOptions DefaultPutOptions = new();

    public static Transaction FromWire(TxnRequest request) =>
        Transaction.When([.. request.Compare.Select(FromWire)]).Then([.. request.Success.Select(FromWire)])
            .Else([.. request.Failure.Select(FromWire)]);

    public static PutOptions ToOptions(PutRequest putRequest)
    {
        if (putRequest.Key.IsEmpty)
            throw EtcdErrorStatus.KeyNotProvided.ToException();
        if (putRequest.IgnoreValue && !putRequest.Value.IsEmpty)
            throw EtcdErrorStatus.ValueProvided.ToException();
        if (putRequest.IgnoreLease && putRequest.Lease != 0)
            throw EtcdErrorStatus.LeaseProvided.ToException();
        if (putRequest is { PrevKv: false, Lease: 0, IgnoreValue: false, IgnoreLease: false })
            return DefaultPutOptions;
        return new PutOptions
        {
            ReturnPrevious = putRequest.PrevKv,
            Lease = putRequest.Lease,
            KeepsValue = putRequest.IgnoreValue,
            KeepsLease = putRequest.IgnoreLease,
        };
    }

    public static RangeOptions ToOptions(RangeRequest rangeRequest)
    {
        if (!Enum.IsDefined(rangeRequest.SortOrder) || !Enum.IsDefined(rangeRequest.SortTarget))
            throw EtcdErrorStatus.InvalidSortOption.ToException();
        return new RangeOptions
        {
            Limit = (int)Math.Clamp(rangeRequest.Limit, 0, int.MaxValue),
            Revision = Math.Max(0, rangeRequest.Revision),
            Serializable = rangeRequest.Serializable,
            KeysOnly = rangeRequest.KeysOnly,
            CountOnly = rangeRequest.CountOnly,
            // The two enums have the same values.
            SortBy = (SortBy)rangeRequest.SortTarget,
            Descending = rangeRequest.SortOrder == RangeRequest.Types.SortOrder.Descend,
            // A negative minimum matches all keys. A negative maximum matches none, like 1, because no key has revision 1.
            ModRevisionMin = Math.Max(0, rangeRequest.MinModRevision),
            ModRevisionMax = rangeRequest.MaxModRevision < 0 ? 1 : rangeRequest.MaxModRevision,
            CreateRevisionMin = Math.Max(0, rangeRequest.MinCreateRevision),
            CreateRevisionMax = rangeRequest.MaxCreateRevision < 0 ? 1 : rangeRequest.MaxCreateRevision,
        };
    }

    private static Operation FromWire(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => FromWire(operation.RequestRange),
        RequestOp.RequestOneofCase.RequestPut =>
            Operation.Put(operation.RequestPut.Key.Memory, operation.RequestPut.Value.Memory, ToOptions(operation.RequestPut)),
        RequestOp.RequestOneofCase.RequestDeleteRange => FromWire(operation.RequestDeleteRange),
        RequestOp.RequestOneofCase.RequestTxn => Operation.Nested(FromWire(operation.RequestTxn)),
        _ => throw EtcdErrorStatus.KeyNotFound.ToException(),
    };

    private static Operation FromWire(RangeRequest rangeRequest) =>
        Operation.Range(EtcdMessageConverter.Range(rangeRequest.Key, rangeRequest.RangeEnd), ToOptions(rangeRequest));

    private static Operation FromWire(DeleteRangeRequest deleteRequest) =>
        Operation.Delete(
            EtcdMessageConverter.Range(deleteRequest.Key, deleteRequest.RangeEnd), new DeleteOptions { ReturnPrevious = deleteRequest.PrevKv });

    private static Compare FromWire(Wire.Compare compare)
    {
        KeyRange keyRange = EtcdMessageConverter.Range(compare.Key, compare.RangeEnd);
        return compare.Target switch
        {
            Wire.Compare.Types.CompareTarget.Version => ToCompare(Compare.Version(keyRange), compare, compare.Version),
            Wire.Compare.Types.CompareTarget.Create => ToCompare(Compare.CreateRevision(keyRange), compare, compare.CreateRevision),
            Wire.Compare.Types.CompareTarget.Mod => ToCompare(Compare.ModRevision(keyRange), compare, compare.ModRevision),
            Wire.Compare.Types.CompareTarget.Value => ToCompare(Compare.Value(keyRange), compare),
            _ => ToCompare(Compare.Lease(keyRange), compare, compare.Lease),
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
