using Grpc.Core;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Users and members are looked up in this member's own state. A client may have changed them through another member a moment ago, so most
/// requests that depend on them first wait until this one has every acknowledged write.
/// </summary>
internal static class Freshness
{
    private static readonly object IsReached = new();

    /// <summary>Whether a request has to wait for that.</summary>
    /// <param name="request">The request.</param>
    /// <param name="checksUsers">Whether authentication is on.</param>
    public static bool IsNeeded(object request, bool checksUsers) => request switch
    {
        // One key is then read on the thread that answers, which spares the way over a read thread of the store.
        RangeRequest range => !range.Serializable && (checksUsers || range.RangeEnd.IsEmpty),
        PutRequest => checksUsers,
        TxnRequest transaction => checksUsers && !IsSerializable(transaction),
        MemberListRequest list => list.Linearizable,
        MemberAddRequest or MemberRemoveRequest or MemberUpdateRequest or MemberPromoteRequest or AuthenticateRequest or AuthStatusRequest
            or AuthUserGetRequest or AuthUserListRequest or AuthRoleGetRequest or AuthRoleListRequest => true,
        // Operators need these most when there is no leader.
        StatusRequest or HashRequest or HashKVRequest or DefragmentRequest or FactsRequest or Grpc.Health.V1.HealthCheckRequest => false,
        _ => checksUsers,
    };

    /// <summary>The member's own state is new enough for a request now, so what it reads need not ask the leader a second time.</summary>
    public static void Reached(ServerCallContext context, object request)
    {
        if (request is RangeRequest range)
            range.Serializable = true;
        else if (request is TxnRequest)
            context.UserState[IsReached] = IsReached;
    }

    /// <summary>Whether a transaction that only reads may take the member's own state as it is.</summary>
    public static bool NeedsNoLeader(ServerCallContext context, TxnRequest request) =>
        IsSerializable(request) || context.UserState.ContainsKey(IsReached);

    // Whether it has nothing but reads that may be stale. Conditions alone are judged on the newest state, unlike in etcd.
    private static bool IsSerializable(TxnRequest request) => request.Success.Count + request.Failure.Count > 0
        && request.Success.Concat(request.Failure).All(static operation => operation.RequestRange is { Serializable: true });
}
