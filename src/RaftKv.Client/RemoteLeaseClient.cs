using System.Buffers.Binary;
using System.Security.Cryptography;
using Grpc.Core;
using RaftKv.Calls;
using RaftKv.Client.Calls;
using RaftKv.Client.Messages;
using RaftKv.Commands;
using RaftKv.Etcd.Wire;
using RaftKv.Leases;
using LeaseStatus = RaftKv.Leases.LeaseStatus;

namespace RaftKv.Client;

/// <summary>The cluster's leases, as a client uses them. Requests about one lease are idempotent, so they can be retried.</summary>
internal sealed class RemoteLeaseClient(RetryingCallRunner callRunner, ClientAdmission admission) : ILeases
{
    public async ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default)
    {
        long ttlSeconds = ClientRequestValidator.ToTtlSeconds(timeToLive);
        // The leases for expiring keys have random IDs too.
        bool hasRandomId = id == 0 || TtlLeaseIdRange.Contains(id);
        using AdmittedCall call = await admission.AdmitGrantAsync(hasRandomId, cancellationToken).InPlace();
        while (true)
        {
            // The client generates the ID, so that a retry does not grant a second lease.
            long leaseId = id == 0 ? NewRandomId() : id;
            LeaseGrantRequest request = new() { ID = leaseId, TTL = ttlSeconds };
            try
            {
                // A grant with a random ID is safe to retry.
                CallRetryKind kind = hasRandomId ? CallRetryKind.RetryableWrite : CallRetryKind.Write;
                LeaseGrantResponse grantResponse =
                    await callRunner.RunAsync(kind, attempt => GrantAsync(attempt, request, hasRandomId, call), call).ConfigureAwait(false);
                return new LeaseGrant
                {
                    Id = leaseId,
                    TimeToLive = TimeSpan.FromSeconds(grantResponse.TTL),
                    Revision = grantResponse.Header?.Revision ?? 0,
                };
            }
            catch (RaftKvException conflict) when (id == 0 && conflict.Error == RaftKvError.LeaseTaken)
            {
                // The random ID is in use. Retry with a new one.
            }
        }
    }

    public async ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        using AdmittedCall? call =
            HoldRenewalScope.IsActive || admission.IsLaterStep ? null : await admission.AdmitRenewalAsync(cancellationToken).InPlace();
        HoldRenewalScope? hold = HoldRenewalScope.Find(id);
        HeldKeys keys = hold?.Keys ?? default;
        ValueTask<long> renewalTask = call is null
            ? callRunner.RunAsync(CallRetryKind.LeaseRenewal, attempt => KeepAliveAsync(attempt, id, keys), cancellationToken)
            : callRunner.RunAsync(CallRetryKind.LeaseRenewal, attempt => KeepAliveAsync(attempt, id, keys), call.Value);
        long ttlSeconds = await renewalTask.ConfigureAwait(false);
        if (ttlSeconds == SessionWriteLimits.TtlForMissingHoldKey && hold is not null)
        {
            hold.ReportKeyGone();
            return new LeaseGrant { Id = id, TimeToLive = TimeSpan.Zero };
        }
        return ttlSeconds > 0 ? new LeaseGrant { Id = id, TimeToLive = TimeSpan.FromSeconds(ttlSeconds) } : throw LeaseNotFoundError(id);
    }

    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default)
    {
        TtlLeaseIdRange.CheckRevocation(id);
        using AdmittedCall call = await admission.AdmitWriteAsync(0, canGrowStore: false, keys: default, cancellationToken).InPlace();
        await callRunner.RunAsync(CallRetryKind.RetryableWrite, attempt => RevokeAsync(attempt, id, call), call).ConfigureAwait(false);
    }

    public async ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        LeaseTimeToLiveRequest request = new() { ID = id, Keys = withKeys };
        LeaseTimeToLiveResponse response = await callRunner.RunAsync(
            CallRetryKind.Read, attempt => attempt.Endpoint.LeaseClient.LeaseTimeToLiveAsync(request, attempt.Options).ResponseAsync,
            cancellationToken)
            .ConfigureAwait(false);
        if (response.TTL < 0)
            return null;
        return new LeaseStatus
        {
            Id = id,
            TimeToLive = TimeSpan.FromSeconds(response.GrantedTTL),
            Remaining = TimeSpan.FromSeconds(response.TTL),
            // etcd returns the keys unsorted.
            Keys = [.. response.Keys.Select(key => key.Memory).Order(KeyComparer)],
        };
    }

    public async ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default)
    {
        LeaseLeasesResponse response = await callRunner.RunAsync(
            CallRetryKind.Read, attempt => attempt.Endpoint.LeaseClient.LeaseLeasesAsync(new LeaseLeasesRequest(), attempt.Options).ResponseAsync,
            cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Leases.Select(lease => lease.ID).OrderBy(id => (ulong)id)];
    }

    private static Comparer<ReadOnlyMemory<byte>> KeyComparer { get; } =
        Comparer<ReadOnlyMemory<byte>>.Create(static (left, right) => left.Span.SequenceCompareTo(right.Span));

    private static async Task<LeaseGrantResponse> GrantAsync(CallAttempt attempt, LeaseGrantRequest request, bool hasRandomId, AdmittedCall call)
    {
        CallOptions options = ReservedSpaceAccessScope.CurrentReason == ReservedSpaceAccessReason.None
            ? attempt.Options
            : attempt.Options.WithHeaders([.. attempt.Options.Headers!, new(SessionWriteLimits.UseSpaceReserveHeaderName, "true")]);
        if (hasRandomId)
            options = options.WithHeaders([.. options.Headers!, new(SessionWriteLimits.RandomLeaseIdHeaderName, "true")]);
        try
        {
            return await call.SendAsync(attempt.Endpoint.LeaseClient.LeaseGrantAsync, request, attempt with { Options = options })
                .ConfigureAwait(false);
        }
        catch (RpcException conflict) when (attempt.MayBeDuplicate && RpcErrorClassifier.Classify(conflict).Error == RaftKvError.LeaseTaken)
        {
            // The previous attempt has granted the lease.
            return new LeaseGrantResponse { ID = request.ID, TTL = request.TTL };
        }
    }

    private static async Task<long> KeepAliveAsync(CallAttempt attempt, long id, HeldKeys keys)
    {
        CallOptions options = keys.Count == 0
            ? attempt.Options
            : attempt.Options.WithHeaders([.. attempt.Options.Headers!, new(SessionWriteLimits.HeldKeysHeaderName, keys.ToString())]);
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call =
            attempt.Endpoint.LeaseRenewalClient.LeaseKeepAlive(options);
        try
        {
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id }).ConfigureAwait(false);
        }
        catch (Exception e) when (e is not RpcException)
        {
            // Ignore the failed write, whose exception type varies. The read below reports the broken connection as an RpcException.
        }
        if (!await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            throw new RpcException(new Status(StatusCode.Unavailable, "The server ended the call without a response."));
        long ttlSeconds = call.ResponseStream.Current.TTL;
        // etcd's proxy drops its response if the request stream ends first. The lease is renewed, however the call ends now.
        await EndAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return ttlSeconds;

        async Task EndAsync()
        {
            await call.RequestStream.CompleteAsync().ConfigureAwait(false);
            await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false);
        }
    }

    private static async Task<LeaseRevokeResponse> RevokeAsync(CallAttempt attempt, long id, AdmittedCall call)
    {
        try
        {
            return await call.SendAsync(attempt.Endpoint.LeaseClient.LeaseRevokeAsync, new LeaseRevokeRequest { ID = id }, attempt)
                .ConfigureAwait(false);
        }
        catch (RpcException notFound) when (attempt.MayBeDuplicate && RpcErrorClassifier.Classify(notFound).Error == RaftKvError.LeaseNotFound)
        {
            return new LeaseRevokeResponse();
        }
    }

    private static long NewRandomId() =>
        TtlLeaseIdRange.MapOutsideRange(BinaryPrimitives.ReadInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(long))));

    private static RaftKvException LeaseNotFoundError(long id) =>
        new($"There is no lease {id}: it has expired, was revoked or was never "
            + "granted.", WriteOutcome.NotApplied) { Error = RaftKvError.LeaseNotFound };
}
