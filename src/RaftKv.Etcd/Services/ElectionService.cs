using Grpc.Core;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Elections;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Concurrency;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Services;

/// <summary>The Election service, which runs elections on behalf of clients. As in etcd, its errors have the status code Unknown.</summary>
internal sealed class ElectionService(
    KeyValueStore store, LockContenderQueue contenders, ResponseHeaderFactory headers, LongLivedStreamRunner streamRunner,
    RequestAuthorizer authorizer)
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
        try
        {
            await contenders.WaitUntilFirstAsync(contender, context.CancellationToken).ConfigureAwait(false);
            await caller.AuthorizeAsync(context, request).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // Delete the key, so that a candidate that gave up or lost its permission is not elected later.
            await store.DeleteAsync(KeyRange.Single(contender.Key)).ConfigureAwait(false);
            throw;
        }
        return new CampaignResponse { Header = headers.ForRevision(contender.RevisionAfterEnqueue), Leader = leaderKey };
    });

    public override Task<ProclaimResponse> Proclaim(ProclaimRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(
        async () =>
    {
        LeaderKey leader = request.Leader ?? throw EtcdErrorStatus.LeaderNotProvided.ToException();
        long revision = await ProclaimAsync(leader, request.Value.Memory, context.CancellationToken).ConfigureAwait(false);
        return new ProclaimResponse { Header = headers.ForRevision(revision) };
    });

    public override Task<LeaderResponse> Leader(LeaderRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(async () =>
    {
        (KeyValue? leader, long revision) = await contenders.FindHolderAsync(request.Name.Memory, context.CancellationToken).ConfigureAwait(false);
        return leader is null
            ? throw EtcdErrorStatus.ElectionNoLeader.ToException()
            : new LeaderResponse { Header = headers.ForRevision(revision), Kv = EtcdMessageConverter.ToWireKeyValue(leader) };
    });

    public override Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream, ServerCallContext context) =>
        streamRunner.RunAsync(context, token => GrpcUnknownStatusMapper.RunAsync(async () =>
        {
            long sentRevision = 0;
            while (true)
            {
                (KeyValue? leader, long revision) = await contenders.FindHolderAsync(request.Name.Memory, token).ConfigureAwait(false);
                if (leader is not null && leader.ModRevision != sentRevision)
                {
                    sentRevision = leader.ModRevision;
                    await responseStream.WriteAsync(
                        new LeaderResponse { Header = headers.ForRevision(revision), Kv = EtcdMessageConverter.ToWireKeyValue(leader) },
                        token).ConfigureAwait(false);
                }
                // Watch the leader's key. While there is no leader, watch the keys of all candidates.
                KeyRange watchedRange = leader is null ? LockContenderQueue.KeysUnder(request.Name.Memory) : KeyRange.Single(leader.Key);
                WatchOptions watchOptions = new() { FromRevision = revision + 1 };
                await foreach (WatchBatch _ in store.WatchAsync(watchedRange, watchOptions, token).ConfigureAwait(false))
                    break;
            }
        }));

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
}
