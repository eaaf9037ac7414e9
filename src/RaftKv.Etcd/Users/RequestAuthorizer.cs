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
    AccessChecker accessChecker, AnonymousClientGuard anonymousGuard, ConfidentialKeyGuard confidentialKeyGuard, KeyValueStore store,
    IOptions<EtcdApiOptions> options)
{
    private const int ChecksMax = 3;

    // Whether a read barrier has run since the request arrived. Only an instance for one request sets it.
    private bool _hasPassedBarrier;

    /// <summary>Whether authentication is on.</summary>
    public bool IsAuthEnabled => accessChecker.IsAuthEnabled;

    /// <inheritdoc cref="AccessChecker.BindToStreamUser"/>
    public RequestAuthorizer BindToStreamUser(ServerCallContext context) =>
        new(accessChecker.BindToStreamUser(context), anonymousGuard, confidentialKeyGuard, store, options);

    /// <summary>Rejects a request if its user lacks a required permission.</summary>
    /// <param name="context">The call.</param>
    /// <param name="request">The request.</param>
    /// <param name="hasPassedBarrier">Whether a read barrier has just run, and began after the request arrived.</param>
    public ValueTask AuthorizeAsync(ServerCallContext context, object request, bool hasPassedBarrier = false) =>
        IsUnrestricted(context) ? ValueTask.CompletedTask : ForOneRequest(hasPassedBarrier).CheckUntilStableAsync(context, request);

    /// <summary>Rejects a lease request unless the user has the permission for all keys attached to the leases.</summary>
    public async ValueTask AuthorizeLeaseKeysAsync(ServerCallContext context, IEnumerable<long> leaseIds, Kind permission, bool hasPassedBarrier)
    {
        if (IsUnrestricted(context))
            return;
        RequestAuthorizer checks = ForOneRequest(hasPassedBarrier);
        foreach (long leaseId in leaseIds)
            await checks.CheckLeaseKeysAsync(context, leaseId, permission).ConfigureAwait(false);
    }

    private bool IsUnrestricted(ServerCallContext context)
    {
        if (accessChecker.IsAuthEnabled)
            return false;
        // Authentication may have been disabled since the call was admitted.
        anonymousGuard.RejectIfDenied(context);
        return !confidentialKeyGuard.IsClientRestricted(context);
    }

    private RequestAuthorizer ForOneRequest(bool hasPassedBarrier) =>
        new(accessChecker.ForOneRequest(), anonymousGuard, confidentialKeyGuard, store, options) { _hasPassedBarrier = hasPassedBarrier };

    // Looking up a lease may wait for the leader. If permissions changed meanwhile, the earlier checks are repeated.
    private async ValueTask CheckUntilStableAsync(ServerCallContext context, object request)
    {
        object? checkedState = null;
        for (int checks = 0; checks < ChecksMax && !ReferenceEquals(checkedState, accessChecker.AuthStateMarker); checks++)
        {
            checkedState = accessChecker.AuthStateMarker;
            await CheckAsync(context, request).ConfigureAwait(false);
        }
    }

    private async ValueTask CheckAsync(ServerCallContext context, object request)
    {
        if (IsUnrestricted(context))
            return;
        if (!accessChecker.IsAuthEnabled)
            ConfidentialKeyGuard.RejectIfMayExposeAllKeys(request);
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
                await CheckLeaseKeysAsync(context, revoke.ID, Kind.Write).ConfigureAwait(false);
                break;
            case LeaseTimeToLiveRequest { Keys: true } query:
                await CheckLeaseKeysAsync(context, query.ID, Kind.Read).ConfigureAwait(false);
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
            await CheckLeaseKeysAsync(context, leaseId, Kind.Write).ConfigureAwait(false);
    }

    private async ValueTask CheckLeaseKeysAsync(ServerCallContext context, long leaseId, Kind permission)
    {
        // Skip the lookup for root, because a lease may have many keys.
        if (leaseId == 0 || accessChecker.HasPermissionForAllKeys(context))
            return;
        // A lagging member may lack a key that was attached through another member. See LaggingFollowerTests.
        if (!_hasPassedBarrier)
            await store.ReadBarrierForKeysAsync(leaseId, static _ => [], context.CancellationToken).ConfigureAwait(false);
        _hasPassedBarrier = true;
        context.CancellationToken.ThrowIfCancellationRequested();
        IReadOnlyList<ReadOnlyMemory<byte>> keys = store.ListLocalKeysOfLease(leaseId);
        // The keys are sorted, and usually all lie under one permitted prefix.
        if (keys is [var first, .., var last] && accessChecker.HasPermissionForSpan(context, permission, first.Span, last.Span))
            return;
        foreach (ReadOnlyMemory<byte> key in keys)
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
