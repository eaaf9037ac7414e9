using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Housekeeping;
using RaftKv.Leases;

namespace RaftKv.Etcd.Services;

/// <summary>Implements etcd's Lease service. Any member can serve it.</summary>
internal sealed class LeaseService(
    KeyValueStore store, ResponseHeaderFactory headers, LongLivedStreamRunner streamRunner, RequestAuthorizer authorizer,
    IOptions<EtcdApiOptions> options)
    : Wire.Lease.LeaseBase
{
    private const long TtlForMissingLease = -1;

    private readonly ConnectionCallLimiter _renewalLimiter = new();

    public override async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
    {
        if (request.TTL > ILeases.TimeToLiveMax.TotalSeconds)
        {
            throw (store.Alarms.Current.Any(alarm => alarm.Kind == AlarmKind.NoSpace) ? EtcdErrorStatus.NoSpace : EtcdErrorStatus.LeaseTtlTooLarge)
                .ToException();
        }
        // A time to live below the minimum is raised instead of rejected. The response reports the granted value.
        TimeSpan requestedTtl = TimeSpan.FromSeconds(Math.Max(0, request.TTL));
        TimeSpan grantedTtl = requestedTtl < options.Value.LeaseTimeMin ? options.Value.LeaseTimeMin : requestedTtl;
        bool isRandomId = context.GetHeader(SessionWriteLimits.RandomLeaseIdHeaderName) == "true";
        LeaseGrant grant = await store.LeaseService.GrantAsync(grantedTtl, request.ID, isRandomId, context.CancellationToken)
            .ConfigureAwait(false);
        return new LeaseGrantResponse { Header = headers.ForRevision(grant.Revision), ID = grant.Id, TTL = CeilingSeconds(grant.TimeToLive) };
    }

    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        long revision = await store.RevokeLeaseAsync(request.ID, context.CancellationToken).ConfigureAwait(false);
        return new LeaseRevokeResponse { Header = headers.ForRevision(revision) };
    }

    public override Task LeaseKeepAlive(
        IAsyncStreamReader<LeaseKeepAliveRequest> requestStream, IServerStreamWriter<LeaseKeepAliveResponse> responseStream,
        ServerCallContext context) => streamRunner.RunAsync(context, token => ServeKeepAlivesAsync(requestStream, responseStream, context, token));

    public override async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, ServerCallContext context)
    {
        Leases.LeaseStatus? leaseStatus = await store.Leases.GetAsync(request.ID, request.Keys, context.CancellationToken).ConfigureAwait(false);
        if (leaseStatus is null)
            return new LeaseTimeToLiveResponse { Header = headers.ForCurrentRevision(), ID = request.ID, TTL = TtlForMissingLease };
        LeaseTimeToLiveResponse response = new()
        {
            Header = headers.ForCurrentRevision(),
            ID = leaseStatus.Id,
            TTL = (long)leaseStatus.Remaining.TotalSeconds,
            GrantedTTL = CeilingSeconds(leaseStatus.TimeToLive),
        };
        response.Keys.AddRange(leaseStatus.Keys.Select(EtcdMessageConverter.ToByteString));
        return response;
    }

    public override async Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, ServerCallContext context)
    {
        // Without a leader, fall back to this member's local leases, which is what etcd always lists.
        bool isLinearizable = store.Leader is not null;
        IReadOnlyList<long> leaseIds = isLinearizable
            ? await store.Leases.ListAsync(context.CancellationToken).ConfigureAwait(false)
            : await ListLocalLeaseIdsAsync(context.CancellationToken).ConfigureAwait(false);
        LeaseLeasesResponse response = new() { Header = headers.ForCurrentRevision() };
        // The ID of a lease with confidential keys is not itself confidential.
        if (authorizer.IsAuthEnabled)
            await authorizer.AuthorizeLeaseKeysAsync(context, leaseIds, Permission.Types.Type.Read, isLinearizable).ConfigureAwait(false);
        response.Leases.AddRange(leaseIds.Select(static id => new Wire.LeaseStatus { ID = id }));
        return response;
    }

    private async ValueTask<IReadOnlyList<long>> ListLocalLeaseIdsAsync(CancellationToken cancellationToken)
    {
        using Images.StoreImage image = await store.OpenImageAsync(serializable: true, cancellationToken).ConfigureAwait(false);
        return [.. image.ListLeases().Select(lease => lease.Id)];
    }

    private async Task ServeKeepAlivesAsync(
        IAsyncStreamReader<LeaseKeepAliveRequest> requests, IServerStreamWriter<LeaseKeepAliveResponse> responses, ServerCallContext context,
        CancellationToken token)
    {
        HeldKeys keys = ReadHeldKeys(context);
        while (await requests.MoveNext(token).ConfigureAwait(false))
        {
            long id = requests.Current.ID;
            using ConnectionCallLimiter.Permit permit = _renewalLimiter.Enter(context);
            // Each message needs a barrier of its own, because keys may have been attached since the previous message.
            await authorizer.AuthorizeLeaseKeysAsync(context, [id], Permission.Types.Type.Write, hasPassedBarrier: false).ConfigureAwait(false);
            LeaseKeepAliveResponse response = new() { Header = headers.ForCurrentRevision(), ID = id };
            try
            {
                (TimeSpan timeToLive, bool isKeyGone) = await store.LeaseService.RenewAsync(id, keys, token).ConfigureAwait(false);
                response.TTL = isKeyGone ? SessionWriteLimits.TtlForMissingHoldKey : CeilingSeconds(timeToLive);
            }
            catch (RaftKvException e) when (e.Error == RaftKvError.LeaseNotFound)
            {
                // A time to live of 0 reports that the lease is gone. The stream stays open.
            }
            await responses.WriteAsync(response, token).ConfigureAwait(false);
        }
    }

    private static HeldKeys ReadHeldKeys(ServerCallContext context)
    {
        const string name = SessionWriteLimits.HeldKeysHeaderName;
        return context.GetHeader(name) is not { } text ? default : HeldKeys.Parse(text) ?? throw new RpcException(
            new Status(StatusCode.InvalidArgument, $"The header {name} must be two revisions and a count, or be left out."));
    }

    private static long CeilingSeconds(TimeSpan time) => (long)Math.Ceiling(time.TotalSeconds);
}
