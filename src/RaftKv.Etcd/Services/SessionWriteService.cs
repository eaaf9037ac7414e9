using Grpc.Core;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Services;

/// <summary>Serves session writes, which a client can retry safely. Each passes through the gate as a regular put, delete or transaction.</summary>
internal sealed class SessionWriteService(
    KeyValueStore store, KvService kvService, CallGate gate, LongLivedStreamRunner streamRunner, RequestMemoryLimiter memoryLimiter,
    TimeProvider time)
        : Writes.WritesBase
{
    private static readonly Status MalformedWriteStatus = new(
        StatusCode.InvalidArgument, "raftkv: the write has no request, or no valid session slot");

    private readonly Func<PutRequest, ServerCallContext, Task<PutResponse>> _putHandler = kvService.Put;
    private readonly Func<DeleteRangeRequest, ServerCallContext, Task<DeleteRangeResponse>> _deleteHandler = kvService.DeleteRange;
    private readonly Func<TxnRequest, ServerCallContext, Task<TxnResponse>> _txnHandler = kvService.Txn;

    public override async Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context) => new()
    {
        Session = await store.OpenWriteSessionAsync(context.CancellationToken).ConfigureAwait(false),
        RestoreRevision = store.LocalRestoreRecord.Revision,
    };

    public override async Task<GetRestoreResponse> GetRestore(GetRestoreRequest request, ServerCallContext context)
    {
        HistoryId history = await store.HistoryIdReader.ReadAsync(context.CancellationToken).ConfigureAwait(false);
        return new GetRestoreResponse { Revision = history.Restore.Revision, ClusterIdentity = history.Cluster };
    }

    public override Task<SessionResult> Write(SessionWrite request, ServerCallContext context) =>
        RunWriteAsync(request, context, context.Deadline, context.CancellationToken);

    public override async Task Stream(
        IAsyncStreamReader<WriteBatch> requestStream, IServerStreamWriter<ResultBatch> responseStream, ServerCallContext context)
    {
        using ServerWriteStream stream = new(
            requestStream, responseStream, context, memoryLimiter.Pool, time, (write, deadline, token) =>
                RunWriteAsync(write, context, deadline, token));
        await streamRunner.RunAsync(context, stream.ServeAsync).ConfigureAwait(false);
    }

    public override async Task<DeclareCacheResponse> DeclareCache(DeclareCacheRequest request, ServerCallContext context)
    {
        await store.DropOldValuesAsync(
            request.KeyPrefix.Memory, DeclaredCachePrefixTracker.CacheEntryFirstByte, context.CancellationToken).ConfigureAwait(false);
        return new DeclareCacheResponse();
    }

    private async Task<SessionResult> RunWriteAsync(SessionWrite write, ServerCallContext outerCall, DateTime deadline, CancellationToken token)
    {
        if (write is not { Session: not 0, Slot: >= 0 and < SessionWriteLimits.InFlightWritesPerSessionMax, Sequence: > 0 })
            throw MalformedWriteStatus.ToException();
        WriteId id = new(write.Session, write.Slot, write.Sequence);
        SessionResult result = new() { Id = write.Id };
        if (write.Put is { } put)
            result.Put = await gate.RunAsync(ContextFor("/etcdserverpb.KV/Put"), put, _putHandler).ConfigureAwait(false);
        else if (write.DeleteRange is { } delete)
            result.DeleteRange = await gate.RunAsync(ContextFor("/etcdserverpb.KV/DeleteRange"), delete, _deleteHandler).ConfigureAwait(false);
        else
            result.Txn = await gate.RunAsync(
                ContextFor("/etcdserverpb.KV/Txn"), write.Txn ?? throw MalformedWriteStatus.ToException(), _txnHandler).ConfigureAwait(false);
        return result;

        SessionWriteCallContext ContextFor(string method) => new(outerCall, method, id, deadline, token) { UsesSpaceReserve = write.UsesReserve };
    }
}
