using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Decides which requests need a read barrier first. Users and members are looked up in local state, but a client may just have changed them through
/// another member. The barrier waits until this member has applied every acknowledged write.
/// </summary>
internal static class ReadBarrierPolicy
{
    private static readonly object BarrierPassedKey = new();

    /// <summary>Whether a request needs a read barrier.</summary>
    /// <param name="request">The request.</param>
    /// <param name="isAuthEnabled">Whether authentication is on.</param>
    public static bool IsNeeded(object request, bool isAuthEnabled) => request switch
    {
        // A single key also uses the barrier. It can then be read on the calling thread, which saves a hop to one of the store's read threads.
        RangeRequest range => !range.Serializable && (isAuthEnabled || range.RangeEnd.IsEmpty),
        PutRequest => isAuthEnabled,
        TxnRequest transaction => isAuthEnabled && !IsSerializable(transaction),
        MemberListRequest list => list.Linearizable,
        MemberAddRequest or MemberRemoveRequest or MemberUpdateRequest or MemberPromoteRequest or AuthenticateRequest or AuthStatusRequest
            or AuthUserGetRequest or AuthUserListRequest or AuthRoleGetRequest or AuthRoleListRequest => true,
        // These need no barrier, because operators need them most when there is no leader.
        StatusRequest or HashRequest or HashKVRequest or DefragmentRequest or FactsRequest or Grpc.Health.V1.HealthCheckRequest => false,
        _ => isAuthEnabled,
    };

    /// <summary>Lists the keys that a request may read from local state once it has passed the barrier. It accepts invalid requests.</summary>
    public static List<KeyRange> ListKeys(object? request) => request switch
    {
        RangeRequest range => ListKeys(range.Key, range.RangeEnd),
        TxnRequest transaction =>
        [
            .. transaction.Compare.SelectMany(static compare => ListKeys(compare.Key, compare.RangeEnd)),
            .. transaction.Success.Concat(transaction.Failure).SelectMany(static step => ListKeys((object?)step.RequestRange ?? step.RequestTxn)),
        ],
        _ => [],
    };

    /// <summary>Records that the request has passed a read barrier, so that its reads do not contact the leader again.</summary>
    public static void MarkBarrierPassed(ServerCallContext context, object request)
    {
        if (request is RangeRequest range)
            range.Serializable = true;
        else if (request is TxnRequest)
            context.UserState[BarrierPassedKey] = BarrierPassedKey;
    }

    /// <summary>Whether a read-only transaction may use local state without a read barrier.</summary>
    public static bool CanReadLocally(ServerCallContext context, TxnRequest request) =>
        IsSerializable(request) || context.UserState.ContainsKey(BarrierPassedKey);

    private static List<KeyRange> ListKeys(ByteString key, ByteString rangeEnd) =>
        key.IsEmpty || key.Length > Storage.Mvcc.MvccStore.KeyBytesMax ? [] : [EtcdMessageConverter.Range(key, rangeEnd)];

    // True if all operations are serializable ranges. Unlike in etcd, a transaction with only comparisons is linearizable.
    private static bool IsSerializable(TxnRequest request) => request.Success.Count + request.Failure.Count > 0
        && request.Success.Concat(request.Failure).All(static operation => operation.RequestRange is { Serializable: true });
}
