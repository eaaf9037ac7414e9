using Grpc.Core;
using RaftKv.Etcd.Elections;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd.Services;

/// <summary>The Lock service, which acquires locks on behalf of clients. As in etcd, its errors have the status code Unknown.</summary>
internal sealed class LockService(KeyValueStore store, LockContenderQueue contenderQueue, ResponseHeaderFactory headers, RequestAuthorizer authorizer)
    : Wire.Concurrency.Lock.LockBase
{
    public override Task<LockResponse> Lock(LockRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(async () =>
    {
        RequestAuthorizer caller = authorizer.BindToStreamUser(context);
        LockContender contender = await contenderQueue.EnqueueAsync(request.Name.Memory, request.Lease, default, context.CancellationToken)
            .ConfigureAwait(false);
        long revision = await contenderQueue.AcquireAsync(contender, () => caller.AuthorizeAsync(context, request), context.CancellationToken)
            .ConfigureAwait(false);
        return new LockResponse { Header = headers.ForRevision(revision), Key = EtcdMessageConverter.ToByteString(contender.Key) };
    });

    public override Task<UnlockResponse> Unlock(UnlockRequest request, ServerCallContext context) => GrpcUnknownStatusMapper.RunAsync(async () =>
    {
        DeleteResult deleteResult = await store.DeleteAsync(KeyRange.Single(request.Key.Memory), null, context.CancellationToken)
            .ConfigureAwait(false);
        return new UnlockResponse { Header = headers.ForRevision(deleteResult.Revision) };
    });
}
