using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;
using Kind = RaftKv.Etcd.Wire.Permission.Types.Type;

namespace RaftKv.Etcd.Users;

/// <summary>Which keys a request reads and writes.</summary>
internal static class RequiredPermissions
{
    /// <summary>Returns the permissions that a range, put, delete or transaction needs. Both branches of a transaction are included.</summary>
    public static IEnumerable<(Kind Right, ByteString Key, ByteString RangeEnd)> Of(object request)
    {
        switch (request)
        {
            case RangeRequest range:
                return [(Kind.Read, range.Key, range.RangeEnd)];
            case PutRequest put:
                return PermissionsForWrite(put.Key, ByteString.Empty, put.PrevKv);
            case DeleteRangeRequest delete:
                return PermissionsForWrite(delete.Key, delete.RangeEnd, delete.PrevKv);
            case TxnRequest transaction:
                return transaction.Compare.Select(compare => (Kind.Read, compare.Key, compare.RangeEnd))
                    .Concat(transaction.Success.Concat(transaction.Failure).SelectMany(operation => Of(InnerRequest(operation))));
            default:
                return [];
        }
    }

    /// <summary>Returns the leases to which a request may attach keys, in both branches of a transaction. 0 means no lease.</summary>
    public static IEnumerable<long> LeaseIdsUsedByPuts(object request) => request switch
    {
        PutRequest put => [put.Lease],
        TxnRequest transaction => transaction.Success.Concat(transaction.Failure).SelectMany(
            operation => LeaseIdsUsedByPuts(InnerRequest(operation))).Distinct(),
        LockRequest lockRequest => [lockRequest.Lease],
        CampaignRequest campaign => [campaign.Lease],
        ProclaimRequest { Leader: { } leader } => [leader.Lease],
        _ => [],
    };

    private static IEnumerable<(Kind Right, ByteString Key, ByteString RangeEnd)> PermissionsForWrite(
        ByteString key, ByteString rangeEnd, bool readsPrevious) =>
        readsPrevious ? [(Kind.Write, key, rangeEnd), (Kind.Read, key, rangeEnd)] : [(Kind.Write, key, rangeEnd)];

    private static object InnerRequest(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => operation.RequestRange,
        RequestOp.RequestOneofCase.RequestPut => operation.RequestPut,
        RequestOp.RequestOneofCase.RequestDeleteRange => operation.RequestDeleteRange,
        RequestOp.RequestOneofCase.RequestTxn => operation.RequestTxn,
        _ => operation,
    };
}
