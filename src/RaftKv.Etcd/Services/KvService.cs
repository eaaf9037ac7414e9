using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Telemetry;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;

namespace RaftKv.Etcd.Services;

/// <summary>The KV service, which reads and writes keys.</summary>
internal sealed class KvService(
    KeyValueStore store, ResponseHeaderFactory headers, ResponseMemoryLimiter memoryLimiter, EtcdMetrics metrics, IOptions<EtcdApiOptions> apiOptions,
    TimeProvider time)
        : KV.KVBase
{
    // The largest range that is sent in one piece. A larger range is read again and streamed, so this bounds the wasted read.
    private const int BufferedRangeBytesMax = 128 * 1024;

    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        if (request.Key.IsEmpty)
            throw EtcdErrorStatus.KeyNotProvided.ToException();
        KeyRange range = EtcdMessageConverter.Range(request.Key, request.RangeEnd);
        RangeOptions options = TxnRequestConverter.ToOptions(request);
        if (options is not { SortBy: SortBy.Key, Descending: false })
        {
            TransactionResult sortedResult = await memoryLimiter.RunReadTransactionAsync(
                context, Transaction.Always(Operation.Range(range, options)), options.Serializable)
                .ConfigureAwait(false);
            return EtcdMessageConverter.Range(
                (RangeResult)sortedResult.Results[0], headers.ForRevision(sortedResult.Revision), ShouldOmitLeaseIds(request));
        }
        using RangeReader reader = await store.OpenRangeAsync(range, options, context.CancellationToken).ConfigureAwait(false);
        if (TryReadSmallRange(reader, context) is { } bufferedResult)
            return EtcdMessageConverter.Range(bufferedResult, headers.ForRevision(bufferedResult.Revision), ShouldOmitLeaseIds(request));
        LargeRangeResponseWriter largeRangeWriter = new(reader, headers.ForRevision(reader.Revision), ShouldOmitLeaseIds(request), context);
        metrics.Calls.SentBytes.Add(await largeRangeWriter.SendAsync(memoryLimiter, time).ConfigureAwait(false));
        return new RangeResponse();
    }

    public override async Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream, ServerCallContext context)
    {
        if (request.Key.IsEmpty)
            throw EtcdErrorStatus.KeyNotProvided.ToException();
        RangeOptions options = TxnRequestConverter.ToOptions(request);
        RangeChunkSender.RejectSortsAndRevisionFilters(request);
        using MemoryReservation reservation = await memoryLimiter.ReserveAsync(context, RangeChunkSender.ChunkBytes).ConfigureAwait(false);
        (RangeResponse lastChunk, long revision) = await new RangeChunkSender(store, SendAsync, ShouldOmitLeaseIds(request))
            .SendAllButLastChunkAsync(
                EtcdMessageConverter.Range(request.Key, request.RangeEnd), options, context.CancellationToken).ConfigureAwait(false);
        lastChunk.Header = headers.ForRevision(revision);
        await SendAsync(lastChunk).ConfigureAwait(false);

        async Task SendAsync(RangeResponse chunk)
        {
            // Adjust the reservation, because a single pair may be larger than a chunk.
            reservation.Resize(
                ResponseMemoryLimiter.MemoryCostOf(
                    context, Math.Max(RangeChunkSender.ChunkBytes, chunk.Kvs.Sum(pair => pair.Key.Length + pair.Value.Length))));
            reservation.BeginWaitingForClient(context.ResolveHttpContext().ResetAsStalled);
            await responseStream.WriteAsync(new RangeStreamResponse { RangeResponse = chunk }, context.CancellationToken).ConfigureAwait(false);
            reservation.EndWaitingForClient();
        }
    }

    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
    {
        PutOptions options = TxnRequestConverter.ToOptions(request);
        MemoryReservation? estimate = request.PrevKv
            ? await memoryLimiter.ReserveBeforeWriteAsync(context, [new(KeyRange.Single(request.Key.Memory))]).ConfigureAwait(false)
            : null;
        PutResult result = context is SessionWriteCallContext session
            ? await WriteInSessionAsync<PutResult>(Operation.Put(request.Key.Memory, request.Value.Memory, options), session).ConfigureAwait(false)
            : await store.PutAsync(request.Key.Memory, request.Value.Memory, options, context.CancellationToken).ConfigureAwait(false);
        memoryLimiter.ForceReserve(context, result, estimate);
        return EtcdMessageConverter.ToPutResponse(result, headers.ForRevision(result.Revision));
    }

    public override async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        if (request.Key.IsEmpty)
            throw EtcdErrorStatus.KeyNotProvided.ToException();
        DeleteOptions options = new() { ReturnPrevious = request.PrevKv };
        KeyRange range = EtcdMessageConverter.Range(request.Key, request.RangeEnd);
        MemoryReservation? estimate =
            request.PrevKv ? await memoryLimiter.ReserveBeforeWriteAsync(context, [new(range)]).ConfigureAwait(false) : null;
        DeleteResult result = context is SessionWriteCallContext session
            ? await WriteInSessionAsync<DeleteResult>(Operation.Delete(range, options), session).ConfigureAwait(false)
            : await store.DeleteAsync(range, options, context.CancellationToken).ConfigureAwait(false);
        memoryLimiter.ForceReserve(context, result, estimate);
        return EtcdMessageConverter.ToDeleteResponse(result, headers.ForRevision(result.Revision));
    }

    public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        Transaction transaction = TxnRequestConverter.FromWire(request);
        MemoryReservation? estimate = !transaction.IsReadOnly && WriteResponseEstimator.ListReads(transaction) is { Count: > 0 } reads
            ? await memoryLimiter.ReserveBeforeWriteAsync(context, reads).ConfigureAwait(false)
            : null;
        TransactionResult result = transaction.IsReadOnly
            ? await memoryLimiter.RunReadTransactionAsync(
                context, transaction, ReadBarrierPolicy.CanReadLocally(context, request)).ConfigureAwait(false)
            : context is SessionWriteCallContext session
                ? await WriteInSessionAsync<TransactionResult>(Operation.Nested(transaction), session).ConfigureAwait(false)
            : await store.TransactAsync(transaction, context.CancellationToken).ConfigureAwait(false);
        if (!transaction.IsReadOnly)
            memoryLimiter.ForceReserve(context, result, estimate);
        return TxnResponseConverter.ToResponse(request, result, headers.ForRevision(result.Revision));
    }

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        try
        {
            await store.CompactOrThrowAsync(request.Revision, context.CancellationToken).ConfigureAwait(false);
        }
        catch (CompactedException) when (request.Physical)
        {
            // As in etcd, a client whose first call has timed out can wait again.
            await WaitForSweepAsync(context.CancellationToken).ConfigureAwait(false);
            throw;
        }
        if (request.Physical)
            await WaitForSweepAsync(context.CancellationToken).ConfigureAwait(false);
        return new CompactionResponse { Header = headers.ForCurrentRevision() };
    }

    private async Task WaitForSweepAsync(CancellationToken cancellationToken)
    {
        try
        {
            await store.WaitForCompactionSweepAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException damage)
        {
            // The error of an applied write is usually reported as a timeout, after which the client would wait again.
            throw new Status(StatusCode.DataLoss, $"etcdserver: {damage.Message}").ToException();
        }
    }

    private ValueTask<T> WriteInSessionAsync<T>(Operation operation, SessionWriteCallContext context)
        where T : OperationResult => SessionWriteExecutor.WriteAsync<T>(store, operation, context.Id, context.CancellationToken);

    // Returns null, and reserves nothing, if the range is large or the pool has no room.
    private RangeResult? TryReadSmallRange(RangeReader reader, ServerCallContext context)
    {
        IReadOnlyList<KeyValue> pairs = reader.Read(Math.Min(memoryLimiter.BytesWithoutReservationMax, BufferedRangeBytesMax));
        return reader.IsDone && memoryLimiter.TryReserve(context, ResponseMemoryLimiter.EstimateBytes(pairs))
            ? new RangeResult { Revision = reader.Revision, Items = pairs, Count = reader.Count(), More = reader.More }
            : null;
    }

    private bool ShouldOmitLeaseIds(RangeRequest request) =>
        request is { KeysOnly: true, SortTarget: not RangeRequest.Types.SortTarget.Value } && apiOptions.Value.ReportedVersion.Minor >= 7;
}
