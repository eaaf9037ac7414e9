using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Users;

/// <summary>While users do not count, keeps the application's confidential keys from clients that it does not know in another way.</summary>
internal sealed class ConfidentialAccess(IEnumerable<ConfidentialPrefix> marked, IOptions<EtcdApiOptions> options)
{
    private static readonly Status Refusal = new(
        StatusCode.PermissionDenied,
        "etcdserver: permission denied: the application has confidential keys, which this request could reach. Such a request needs a client "
        + "certificate, the application's authorization, or EtcdApiOptions.ServesConfidentialKeys");

    private readonly ConfidentialKeys _keys = options.Value.ServesConfidentialKeys
        ? ConfidentialKeys.None
        : new ConfidentialKeys(marked.Where(static keys => keys.StoreKey is null).Select(static keys => keys.Prefix));

    /// <summary>Whether there are keys that are kept from the client of a call.</summary>
    public bool Restricts(ServerCallContext context)
    {
        if (_keys.IsEmpty)
            return false;
        HttpContext http = context.Http();
        return http.Connection.ClientCertificate is null && !EndpointAccess.IsAuthorized(http);
    }

    /// <summary>Refuses a range that may have such a key.</summary>
    public void Require(ServerCallContext context, ByteString key, ByteString rangeEnd)
    {
        if (Restricts(context) && _keys.Overlaps(Conversions.Range(key, rangeEnd)))
            throw new RpcException(Refusal);
    }

    /// <summary>Refuses what leads to all keys: a copy of the store, a member that gets one, or a user that may read everything.</summary>
    public static void RefuseIndirect(object request)
    {
        if (request is SnapshotRequest or MemberAddRequest or MemberUpdateRequest or AuthEnableRequest or AuthUserAddRequest
            or AuthUserChangePasswordRequest or AuthUserGrantRoleRequest or AuthRoleGrantPermissionRequest)
        {
            throw new RpcException(Refusal);
        }
    }
}
