using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Elections;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;
using Kind = RaftKv.Etcd.Wire.Permission.Types.Type;

namespace RaftKv.Etcd.Users;

/// <summary>Defines the permissions that each request needs.</summary>
internal sealed class RequestAuthorizer(
    AccessChecker accessChecker, ConfidentialKeyGuard confidentialKeyGuard, KeyValueStore store, IOptions<EtcdApiOptions> options)
{
    /// <summary>Whether authentication is on.</summary>
    public bool IsAuthEnabled => accessChecker.IsAuthEnabled;

    /// <inheritdoc cref="AccessChecker.BindToStreamUser"/>
    public RequestAuthorizer BindToStreamUser(ServerCallContext context) =>
        new(accessChecker.BindToStreamUser(context), confidentialKeyGuard, store, options);

    /// <summary>Rejects a request if its user lacks a required permission.</summary>
    public async ValueTask AuthorizeAsync(ServerCallContext context, object request)
    {
        if (!accessChecker.IsAuthEnabled)
        {
            if (!confidentialKeyGuard.IsClientRestricted(context))
                return;
            ConfidentialKeyGuard.RejectIfMayExposeAllKeys(request);
        }
        switch (request)
        {
            case RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest:
                AuthorizeKeys(context, request);
                break;
            case DeclareCacheRequest cacheRequest:
                accessChecker.RequirePermission(
                    context, Kind.Write, cacheRequest.KeyPrefix,
                    EtcdMessageConverter.ToByteString(KeyRange.Prefix(cacheRequest.KeyPrefix.Memory).End ?? new byte[1]));
                break;
            case LeaseRevokeRequest revoke:
                await AuthorizeLeaseKeysAsync(context, revoke.ID, Kind.Write).ConfigureAwait(false);
                break;
            case LeaseTimeToLiveRequest { Keys: true } query:
                await AuthorizeLeaseKeysAsync(context, query.ID, Kind.Read).ConfigureAwait(false);
                break;
            case LeaseGrantRequest or LeaseTimeToLiveRequest or LeaseLeasesRequest or MemberListRequest or StatusRequest or OpenSessionRequest
                or GetRestoreRequest or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get }:
                accessChecker.RequireAuthenticatedUser(context);
                break;
            case LockRequest or UnlockRequest or CampaignRequest or ProclaimRequest or LeaderRequest or ResignRequest:
                AuthorizeLockOrElection(context, request);
                break;
            // Anyone may log in and check the health. Users may read their own account and roles.
            case AuthenticateRequest or Grpc.Health.V1.HealthCheckRequest:
            case AuthStatusRequest when options.Value.ReportedVersion.Minor >= 7:
                break;
            case AuthUserGetRequest userRequest when accessChecker.IsRootOrUserOrHasRole(context, userRequest.Name, null):
                break;
            case AuthRoleGetRequest roleRequest when accessChecker.IsRootOrUserOrHasRole(context, null, roleRequest.Role):
                break;
            default:
                accessChecker.RequireRoot(context);
                break;
        }
        foreach (long leaseId in RequiredPermissions.LeaseIdsUsedByPuts(request))
            await AuthorizeLeaseKeysAsync(context, leaseId, Kind.Write).ConfigureAwait(false);
    }

    /// <summary>Rejects a lease request unless the user has the permission for all keys attached to the lease.</summary>
    public async ValueTask AuthorizeLeaseKeysAsync(ServerCallContext context, long leaseId, Kind permission)
    {
        // Skip the lookup for root, because a lease may have many keys.
        if (leaseId == 0
            || (accessChecker.IsAuthEnabled
                ? accessChecker.IsRootOrUserOrHasRole(context, user: null, AuthStore.RootName)
                : !confidentialKeyGuard.IsClientRestricted(context)))
            return;
        if (await store.Leases.GetAsync(leaseId, withKeys: true, context.CancellationToken).ConfigureAwait(false) is not { } leaseStatus)
            return;
        foreach (ReadOnlyMemory<byte> key in leaseStatus.Keys)
            accessChecker.RequirePermission(context, permission, EtcdMessageConverter.ToByteString(key), ByteString.Empty);
    }

    private void AuthorizeKeys(ServerCallContext context, object request)
    {
        foreach ((Kind permission, ByteString key, ByteString rangeEnd) in RequiredPermissions.Of(request))
            accessChecker.RequirePermission(context, permission, key, rangeEnd);
    }

    private void AuthorizeLockOrElection(ServerCallContext context, object request)
    {
        (ByteString nameOrKey, bool isName, bool isWrite) = request switch
        {
            LockRequest lockRequest => (lockRequest.Name, true, true),
            CampaignRequest campaign => (campaign.Name, true, true),
            LeaderRequest leaderRequest => (leaderRequest.Name, true, false),
            UnlockRequest unlock => (unlock.Key, false, true),
            ProclaimRequest proclaim => (proclaim.Leader?.Key ?? ByteString.Empty, false, true),
            _ => (((ResignRequest)request).Leader?.Key ?? ByteString.Empty, false, true),
        };
        KeyRange range = isName ? LockContenderQueue.KeysUnder(nameOrKey.Memory) : KeyRange.Single(nameOrKey.Memory);
        ByteString end = isName ? EtcdMessageConverter.ToByteString(range.End ?? new byte[1]) : ByteString.Empty;
        ByteString start = EtcdMessageConverter.ToByteString(range.Start);
        if (isWrite)
            accessChecker.RequirePermission(context, Kind.Write, start, end);
        // All requests except Unlock also read the key.
        if (request is not UnlockRequest)
            accessChecker.RequirePermission(context, Kind.Read, start, end);
    }
}
