using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Elections;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;
using Kind = RaftKv.Etcd.Wire.Permission.Types.Type;

namespace RaftKv.Etcd.Users;

/// <summary>Defines the permissions that each request needs.</summary>
internal sealed class AccessRules(AccessChecker access, ConfidentialAccess confidential, KeyValueStore store, IOptions<EtcdApiOptions> options)
{
    /// <summary>Whether authentication is on.</summary>
    public bool IsAuthEnabled => access.IsAuthEnabled;

    /// <inheritdoc cref="AccessChecker.Pin"/>
    public AccessRules Pin(ServerCallContext context) => new(access.Pin(context), confidential, store, options);

    /// <summary>Rejects a request if its user lacks a required permission.</summary>
    public async ValueTask CheckAsync(ServerCallContext context, object request)
    {
        if (!access.IsAuthEnabled)
        {
            if (!confidential.Restricts(context))
                return;
            ConfidentialAccess.RefuseIndirect(request);
        }
        switch (request)
        {
            case RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest:
                CheckKeys(context, request);
                break;
            case DeclareCacheRequest cache:
                access.Require(context, Kind.Write, cache.KeyPrefix, WireConverter.Bytes(KeyRange.Prefix(cache.KeyPrefix.Memory).End ?? new byte[1]));
                break;
            case LeaseRevokeRequest revoke:
                await CheckLeaseAsync(context, revoke.ID, Kind.Write).ConfigureAwait(false);
                break;
            case LeaseTimeToLiveRequest { Keys: true } query:
                await CheckLeaseAsync(context, query.ID, Kind.Read).ConfigureAwait(false);
                break;
            case LeaseGrantRequest or LeaseTimeToLiveRequest or LeaseLeasesRequest or MemberListRequest or StatusRequest or OpenSessionRequest
                or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get }:
                access.RequireUser(context);
                break;
            case LockRequest or UnlockRequest or CampaignRequest or ProclaimRequest or LeaderRequest or ResignRequest:
                CheckLockOrElection(context, request);
                break;
            // Anyone may log in and check the health. Users may read their own account and roles.
            case AuthenticateRequest or Grpc.Health.V1.HealthCheckRequest:
            case AuthStatusRequest when options.Value.ReportedVersion.Minor >= 7:
                break;
            case AuthUserGetRequest user when access.IsRootOrMatches(context, user.Name, null):
                break;
            case AuthRoleGetRequest role when access.IsRootOrMatches(context, null, role.Role):
                break;
            default:
                access.RequireRoot(context);
                break;
        }
        foreach (long lease in RequestedKeys.LeasesOf(request))
            await CheckLeaseAsync(context, lease, Kind.Write).ConfigureAwait(false);
    }

    /// <summary>Rejects a lease request unless the user has the permission for all keys attached to the lease.</summary>
    public async ValueTask CheckLeaseAsync(ServerCallContext context, long lease, Kind permission)
    {
        // Skip the lookup for root, because a lease may have many keys.
        if (lease == 0 || (access.IsAuthEnabled ? access.IsRootOrMatches(context, user: null, AuthStore.Root) : !confidential.Restricts(context)))
            return;
        if (await store.Leases.GetAsync(lease, withKeys: true, context.CancellationToken).ConfigureAwait(false) is not { } found)
            return;
        foreach (ReadOnlyMemory<byte> key in found.Keys)
            access.Require(context, permission, WireConverter.Bytes(key), ByteString.Empty);
    }

    private void CheckKeys(ServerCallContext context, object request)
    {
        foreach ((Kind permission, ByteString key, ByteString rangeEnd) in RequestedKeys.Of(request))
            access.Require(context, permission, key, rangeEnd);
    }

    private void CheckLockOrElection(ServerCallContext context, object request)
    {
        (ByteString keys, bool isName, bool writes) = request switch
        {
            LockRequest acquire => (acquire.Name, true, true),
            CampaignRequest campaign => (campaign.Name, true, true),
            LeaderRequest leader => (leader.Name, true, false),
            UnlockRequest unlock => (unlock.Key, false, true),
            ProclaimRequest proclaim => (proclaim.Leader?.Key ?? ByteString.Empty, false, true),
            _ => (((ResignRequest)request).Leader?.Key ?? ByteString.Empty, false, true),
        };
        KeyRange range = isName ? ElectionKeys.KeysUnder(keys.Memory) : KeyRange.Single(keys.Memory);
        ByteString end = isName ? WireConverter.Bytes(range.End ?? new byte[1]) : ByteString.Empty;
        ByteString start = WireConverter.Bytes(range.Start);
        if (writes)
            access.Require(context, Kind.Write, start, end);
        // All requests except Unlock also read the key.
        if (request is not UnlockRequest)
            access.Require(context, Kind.Read, start, end);
    }
}
