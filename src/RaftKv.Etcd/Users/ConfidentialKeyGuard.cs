using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Users;

/// <summary>While authentication is disabled, protects the application's confidential keys from anonymous clients.</summary>
internal sealed class ConfidentialKeyGuard(IEnumerable<ConfidentialPrefix> prefixes, IOptions<EtcdApiOptions> options)
{
    private static readonly Status DeniedStatus = new(
        StatusCode.PermissionDenied,
        "etcdserver: permission denied: the application has confidential keys, which this request could reach. Such a request needs a client "
        + "certificate, EtcdApiOptions.AccessPolicy, or EtcdApiOptions.ServesConfidentialKeys");

    private readonly ConfidentialKeyRanges _confidentialRanges = options.Value.ServesConfidentialKeys
        ? ConfidentialKeyRanges.None
        : new ConfidentialKeyRanges(prefixes.Where(static confidentialPrefix => confidentialPrefix.StoreKey is null).Select(
            static confidentialPrefix => confidentialPrefix.Prefix));

    /// <summary>Whether confidential keys exist and the call's client may not access them.</summary>
    public bool IsClientRestricted(ServerCallContext context) =>
        !_confidentialRanges.IsEmpty && AnonymousClientGuard.IsAnonymous(context.ResolveHttpContext());

    /// <summary>Rejects a restricted client's range if it overlaps a confidential prefix.</summary>
    public void RequireAccess(ServerCallContext context, ByteString key, ByteString rangeEnd)
    {
        if (IsClientRestricted(context) && _confidentialRanges.Overlaps(EtcdMessageConverter.Range(key, rangeEnd)))
            throw new RpcException(DeniedStatus);
    }

    /// <summary>
    /// Rejects requests that could expose all keys indirectly: snapshots, adding or moving a member, and changes that could give a user access.
    /// </summary>
    public static void RejectIfMayExposeAllKeys(object request)
    {
        if (request is SnapshotRequest or MemberAddRequest or MemberUpdateRequest or AuthEnableRequest or AuthUserAddRequest
            or AuthUserChangePasswordRequest or AuthUserGrantRoleRequest or AuthRoleGrantPermissionRequest)
        {
            throw new RpcException(DeniedStatus);
        }
    }
}
