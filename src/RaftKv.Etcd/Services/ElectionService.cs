using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Elections;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Concurrency;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Services;

/// <summary>The Election service, which runs elections on behalf of clients. As in etcd, its errors have the status code Unknown.</summary>
internal sealed class ElectionService(
    KeyValueStore store, LockContenderQueue contenders, ResponseHeaderFactory headers, LongLivedStreamRunner streamRunner,
    RequestAuthorizer authorizer, ResponseMemoryLimiter memoryLimiter)
    : Election.ElectionBase
{
    public override Task<CampaignResponse> Campaign(CampaignRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(
        async () =>
    {
        RequestAuthorizer caller = authorizer.BindToStreamUser(context);
        LockContender contender = await contenders.EnqueueAsync(request.Name.Memory, request.Lease, request.Value.Memory, context.CancellationToken)
            .ConfigureAwait(false);
        LeaderKey leaderKey = new()
        {
            Name = request.Name,
            Key = EtcdMessageConverter.ToByteString(contender.Key),
            Rev = contender.CreateRevision,
            Lease = contender.LeaseId,
        };
        if (contender.ExistingPair is { } existingKey && !existingKey.Value.Span.SequenceEqual(request.Value.Span))
            await ProclaimAsync(leaderKey, request.Value.Memory, context.CancellationToken).ConfigureAwait(false);
        await contenders.AcquireAsync(contender, () => caller.AuthorizeAsync(context, request), context.CancellationToken).ConfigureAwait(false);
        return new CampaignResponse { Header = headers.ForRevision(contender.RevisionAfterEnqueue), Leader = leaderKey };
    });

    public override Task<ProclaimResponse> Proclaim(ProclaimRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(
        async () =>
    {
        LeaderKey leader = request.Leader ?? throw EtcdErrorStatus.LeaderNotProvided.ToException();
        long revision = await ProclaimAsync(leader, request.Value.Memory, context.CancellationToken).ConfigureAwait(false);
        return new ProclaimResponse { Header = headers.ForRevision(revision) };
    });

    public override async Task<LeaderResponse> Leader(LeaderRequest request, ServerCallContext context)
    {
        HttpContext http = context.ResolveHttpContext();
        (KeyValue? leader, long revision, MemoryReservation? reservation) =
            await ReadLeaderAsync(request, context, CallMemoryLimits.ReservationTimeoutFor(http), context.CancellationToken).ConfigureAwait(false);
        if (reservation is not null)
            http.Response.RegisterForDispose(reservation);
        reservation?.BeginWaitingForClient(http.ResetAsStalled);
        return ToResponse(leader ?? throw EtcdErrorStatus.ElectionNoLeader.ToException(), revision);
    }

    public override Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream, ServerCallContext context)
    {
        long sentRevision = 0;
        return streamRunner.RunAsync(context, token => GrpcUnknownStatusMapper.RunAsync(async () =>
        {
            while (true)
            {
                (KeyRange watchedRange, long revision) = await SendLeaderIfChangedAsync(token).ConfigureAwait(false);
                WatchOptions watchOptions = new() { FromRevision = revision + 1 };
                await foreach (WatchBatch _ in store.WatchAsync(watchedRange, watchOptions, token).ConfigureAwait(false))
                    break;
            }
        }));

        // Returns the keys to watch: the leader's, or those of all candidates while there is no leader.
        async Task<(KeyRange Keys, long Revision)> SendLeaderIfChangedAsync(CancellationToken token)
        {
            (KeyValue? leader, long revision, MemoryReservation? reservation) =
                await ReadLeaderAsync(request, context, TimeSpan.MaxValue, token).ConfigureAwait(false);
            using (reservation)
            {
                if (leader is not null && leader.ModRevision != sentRevision)
                {
                    sentRevision = leader.ModRevision;
                    reservation?.BeginWaitingForClient(context.ResolveHttpContext().ResetAsUnavailable);
                    await responseStream.WriteAsync(ToResponse(leader, revision), token).ConfigureAwait(false);
                }
            }
            return (leader is null ? LockContenderQueue.KeysUnder(request.Name.Memory) : KeyRange.Single(leader.Key), revision);
        }
    }

    public override Task<ResignResponse> Resign(ResignRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(async () =>
    {
        LeaderKey leader = request.Leader ?? throw EtcdErrorStatus.LeaderNotProvided.ToException();
        KeyRange key = KeyRange.Single(leader.Key.Memory);
        TransactionResult result = await store.TransactAsync(
            Transaction.When(Compare.CreateRevision(key).Equal(leader.Rev)).Then(Operation.Delete(key)), context.CancellationToken)
            .ConfigureAwait(false);
        return new ResignResponse { Header = headers.ForRevision(result.Revision) };
    });

    private async Task<long> ProclaimAsync(LeaderKey leader, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        PutOptions options = new() { Lease = leader.Lease };
        TransactionResult result = await store.TransactAsync(
            Transaction.When(Compare.CreateRevision(KeyRange.Single(leader.Key.Memory)).Equal(leader.Rev))
                .Then(Operation.Put(leader.Key.Memory, value, options)),
            cancellationToken).ConfigureAwait(false);
        return result.Succeeded ? result.Revision : throw EtcdErrorStatus.ElectionNotLeader.ToException();
    }

    private LeaderResponse ToResponse(KeyValue leader, long revision) =>
        new() { Header = headers.ForRevision(revision), Kv = EtcdMessageConverter.ToWireKeyValue(leader) };

    // A large value comes with the memory to send it. If the pool has no room, the value is dropped, and read again after the wait.
    private async Task<(KeyValue? Leader, long Revision, MemoryReservation? Reservation)> ReadLeaderAsync(
        LeaderRequest request, ServerCallContext context, TimeSpan waitMax, CancellationToken token)
    {
        (KeyValue? leader, long revision) = await FindAsync().ConfigureAwait(false);
        if (ResponseMemoryLimiter.EstimateBytes(leader) <= CallMemoryLimits.SmallMessageBytesMax)
            return (leader, revision, null);
        long costBytes = ResponseMemoryLimiter.MemoryCostOf(context, ResponseMemoryLimiter.EstimateBytes(leader));
        if (memoryLimiter.Pool.TryReserve(costBytes) is { } immediateReservation)
            return (leader, revision, immediateReservation);
        leader = null;
        using MemoryReservation turn = await memoryLimiter.Pool.ReserveAsync(costBytes, waitMax, token).ConfigureAwait(false);
        (leader, revision) = await FindAsync().ConfigureAwait(false);
        costBytes = ResponseMemoryLimiter.MemoryCostOf(context, ResponseMemoryLimiter.EstimateBytes(leader));
        return (leader, revision, memoryLimiter.Pool.ForceReserve(costBytes));

        Task<(KeyValue?, long)> FindAsync() => GrpcUnknownStatusMapper.RunAsync(() => contenders.FindHolderAsync(request.Name.Memory, token));
    }
}
