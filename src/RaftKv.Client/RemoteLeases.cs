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
internal sealed class RemoteLeases(CallRunner calls) : ILeases
{
    public async ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default)
    {
        long seconds = RequestChecks.Seconds(timeToLive);
        while (true)
        {
            // The client generates the ID, so that a retry does not grant a second lease.
            long lease = id == 0 ? Draw() : id;
            LeaseGrantRequest request = new() { ID = lease, TTL = seconds };
            try
            {
                // A grant with a random ID is safe to retry. That includes the leases for expiring keys, whose IDs are random too.
                CallKind kind = id == 0 || ExpiryLeaseIds.Contains(id) ? CallKind.Repeatable : CallKind.Write;
                LeaseGrantResponse granted =
                    await calls.RunAsync(kind, attempt => GrantAsync(attempt, request), cancellationToken).ConfigureAwait(false);
                return new LeaseGrant { Id = lease, TimeToLive = TimeSpan.FromSeconds(granted.TTL), Revision = granted.Header?.Revision ?? 0 };
            }
            catch (RaftKvException taken) when (id == 0 && taken.Error == RaftKvError.LeaseTaken)
            {
                // The random ID is in use. Retry with a new one.
            }
        }
    }

    public async ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        long seconds = await calls.RunAsync(CallKind.Renewal, attempt => KeepAliveAsync(attempt, id), cancellationToken).ConfigureAwait(false);
        return seconds > 0 ? new LeaseGrant { Id = id, TimeToLive = TimeSpan.FromSeconds(seconds) } : throw NotFound(id);
    }

    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        await calls.RunAsync(CallKind.Repeatable, attempt => RevokeAsync(attempt, id), cancellationToken).ConfigureAwait(false);

    public async ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        LeaseTimeToLiveRequest request = new() { ID = id, Keys = withKeys };
        LeaseTimeToLiveResponse found = await calls.RunAsync(
            CallKind.Read, attempt => attempt.At.Leases.LeaseTimeToLiveAsync(request, attempt.Options).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        if (found.TTL < 0)
            return null;
        return new LeaseStatus
        {
            Id = id,
            TimeToLive = TimeSpan.FromSeconds(found.GrantedTTL),
            Remaining = TimeSpan.FromSeconds(found.TTL),
            // etcd returns the keys unsorted.
            Keys = [.. found.Keys.Select(key => key.Memory).Order(ByteOrder)],
        };
    }

    public async ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default)
    {
        LeaseLeasesResponse found = await calls.RunAsync(
            CallKind.Read, attempt => attempt.At.Leases.LeaseLeasesAsync(new LeaseLeasesRequest(), attempt.Options).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        return [.. found.Leases.Select(lease => lease.ID).OrderBy(id => (ulong)id)];
    }

    private static Comparer<ReadOnlyMemory<byte>> ByteOrder { get; } =
        Comparer<ReadOnlyMemory<byte>>.Create(static (one, other) => one.Span.SequenceCompareTo(other.Span));

    private static async Task<LeaseGrantResponse> GrantAsync(Attempt attempt, LeaseGrantRequest request)
    {
        CallOptions options = ReserveScope.Current == ReserveUse.None
            ? attempt.Options
            : attempt.Options.WithHeaders([.. attempt.Options.Headers!, new(SessionWrites.ReserveHeader, "true")]);
        try
        {
            return await attempt.At.Leases.LeaseGrantAsync(request, options).ConfigureAwait(false);
        }
        catch (RpcException taken) when (attempt.IsRepeated && Failures.Judge(taken).Error == RaftKvError.LeaseTaken)
        {
            // The previous attempt has granted the lease.
            return new LeaseGrantResponse { ID = request.ID, TTL = request.TTL };
        }
    }

    private static async Task<long> KeepAliveAsync(Attempt attempt, long id)
    {
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call = attempt.At.Renewals.LeaseKeepAlive(attempt.Options);
        try
        {
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id }).ConfigureAwait(false);
            await call.RequestStream.CompleteAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is not RpcException)
        {
            // Ignore the failed write, whose exception type varies. The read below reports the broken connection as an RpcException.
        }
        return await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false)
            ? call.ResponseStream.Current.TTL
            : throw new RpcException(new Status(StatusCode.Unavailable, "The server ended the call without a response."));
    }

    private static async Task<LeaseRevokeResponse> RevokeAsync(Attempt attempt, long id)
    {
        try
        {
            return await attempt.At.Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = id }, attempt.Options).ConfigureAwait(false);
        }
        catch (RpcException gone) when (attempt.IsRepeated && Failures.Judge(gone).Error == RaftKvError.LeaseNotFound)
        {
            return new LeaseRevokeResponse();
        }
    }

    private static long Draw() => ExpiryLeaseIds.Outside(BinaryPrimitives.ReadInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(long))));

    private static RaftKvException NotFound(long id) =>
        new($"There is no lease {id}: it has expired, was revoked or was never "
            + "granted.", WriteOutcome.NotApplied) { Error = RaftKvError.LeaseNotFound };
}
