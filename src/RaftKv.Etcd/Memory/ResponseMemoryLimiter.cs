using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Memory;

/// <summary>Limits the memory of large responses and watch events, from when they are read until the client has received them.</summary>
/// <remarks>
/// A response's size is known only after reading it, so a small amount is read without a reservation. If the pool has no room, the result is dropped
/// and read again later. A waiting call therefore holds no memory.
/// </remarks>
internal sealed class ResponseMemoryLimiter(KeyValueStore store, IOptions<EtcdApiOptions> options, TimeProvider time)
{
    public const int KeyValueOverheadBytes = 64;

    // A response takes twice its size in memory: as key-value pairs and in the connection's buffers. Base64 is a third larger, and a
    // stream formats each JSON message in a buffer of its own.
    private const int GrpcMemoryFactor = 2;
    private const int JsonMemoryFactor = 4;

    private const long ConcurrentSortBudgetBytesMin = 512L * 1024 * 1024;

    private readonly MemoryReservationPool? _sortMemoryPool = store.Memory.AnswerBytes < ConcurrentSortBudgetBytesMin
        ? new(store.Memory.AnswerBytes, int.MaxValue, time)
        : null;

    public MemoryReservationPool Pool { get; } = new(store.Memory.AnswerBytes, waitersMax: int.MaxValue, time);

    /// <summary>How much may be read without a reservation.</summary>
    public int BytesWithoutReservationMax => (int)Math.Clamp(Pool.BytesMax / 64, 64 * 1024, 4 * 1024 * 1024);

    /// <summary>Estimates the memory needed to send key-value pairs of the given size.</summary>
    public static long MemoryCostOf(ServerCallContext context, long bytes) =>
        bytes * (context is JsonGatewayCallContext ? JsonMemoryFactor : GrpcMemoryFactor);

    public static long EstimateBytes(KeyValue? pair) => pair is null ? 0 : KeyValueOverheadBytes + pair.Key.Length + pair.Value.Length;

    public static long EstimateBytes(IReadOnlyList<KeyValue> pairs) => pairs.Count == 1 ? EstimateBytes(pairs[0]) : pairs.Sum(EstimateBytes);

    public static long EstimateBytes(WatchBatch batch) =>
        batch.Events.Sum(change =>
            (change.Current is null ? KeyValueOverheadBytes + change.Key.Length : EstimateBytes(change.Current)) + EstimateBytes(change.Previous));

    /// <summary>Reserves memory for a response until its call ends, without waiting.</summary>
    /// <returns>False if the pool has no room.</returns>
    public bool TryReserve(ServerCallContext context, long bytes)
    {
        if (bytes <= CallMemoryLimits.SmallMessageBytesMax)
            return true;
        if (Pool.TryReserve(MemoryCostOf(context, bytes)) is not { } reservation)
            return false;
        AttachToCall(context, reservation);
        return true;
    }

    /// <summary>Waits for the memory of a write's response, and holds it until the call ends. Once proposed, a write cannot be refused.</summary>
    /// <param name="context">The call.</param>
    /// <param name="reads">The reads whose pairs the write may return.</param>
    /// <returns>The reservation, or null if the response is expected to be small.</returns>
    /// <exception cref="RpcException">The wait timed out.</exception>
    public async ValueTask<MemoryReservation?> ReserveBeforeWriteAsync(ServerCallContext context, IReadOnlyList<ResponseRange> reads)
    {
        // This spares a server with enough memory the lookups for a typical compare-and-swap.
        if ((long)reads.Count * options.Value.RequestBytesMax <= BytesWithoutReservationMax && reads.All(static read => read.Keys.IsSingle))
            return null;
        long bytes = await WriteResponseEstimator.EstimateBytesAsync(store, reads, Pool.BytesMax, context.CancellationToken).ConfigureAwait(false);
        if (bytes <= BytesWithoutReservationMax)
            return null;
        MemoryReservation reservation = await ReserveAsync(context, bytes).ConfigureAwait(false);
        context.ResolveHttpContext().Response.RegisterForDispose(reservation);
        return reservation;
    }

    /// <summary>
    /// Accounts for a write's response until its call ends, in place of the estimate. This may exceed the pool's size, because the response cannot be
    /// read again.
    /// </summary>
    public void ForceReserve(ServerCallContext context, OperationResult result, MemoryReservation? estimate)
    {
        if (EstimateBytes(result) is > CallMemoryLimits.SmallMessageBytesMax and long bytes)
            AttachToCall(context, Pool.ForceReserve(MemoryCostOf(context, bytes)));
        estimate?.Dispose();
    }

    /// <summary>Waits for the memory to send key-value pairs of the given size.</summary>
    /// <exception cref="RpcException">The wait timed out.</exception>
    public ValueTask<MemoryReservation> ReserveAsync(ServerCallContext context, long bytes) =>
        Pool.ReserveAsync(
            MemoryCostOf(context, bytes), CallMemoryLimits.ReservationTimeoutFor(context.ResolveHttpContext()), context.CancellationToken);

    /// <summary>
    /// If memory is limited, makes snapshots and hashes run one at a time, by reserving all of a second pool that has the size of the response pool.
    /// Otherwise returns null immediately.
    /// </summary>
    /// <exception cref="RpcException">The wait timed out.</exception>
    public async ValueTask<MemoryReservation?> ReserveSortMemoryAsync(ServerCallContext context) => _sortMemoryPool is null
        ? null
        : await _sortMemoryPool.ReserveAsync(
            _sortMemoryPool.BytesMax, CallMemoryLimits.ReservationTimeoutFor(context.ResolveHttpContext()),
            context.CancellationToken).ConfigureAwait(false);

    /// <summary>Runs a read-only transaction, whose whole response is built in memory.</summary>
    /// <exception cref="RpcException">No memory became available in time, or the response is larger than the pool.</exception>
    public async ValueTask<TransactionResult> RunReadTransactionAsync(ServerCallContext context, Transaction transaction, bool serializable)
    {
        CancellationToken token = context.CancellationToken;
        TransactionResult? result = await store.TryReadAsync(transaction, serializable, BytesWithoutReservationMax, token).ConfigureAwait(false);
        if (result is not null && TryReserve(context, EstimateBytes(result)))
            return result;
        long responseBytesMax = Pool.BytesMax / MemoryCostOf(context, 1);
        long estimatedBytes = result is null ? 4L * BytesWithoutReservationMax : EstimateBytes(result);
        for (result = null; ; estimatedBytes *= 4)
        {
            MemoryReservation reservation = await ReserveAsync(context, Math.Min(estimatedBytes, responseBytesMax)).ConfigureAwait(false);
            context.ResolveHttpContext().Response.RegisterForDispose(reservation);
            // The first attempt has already passed the read barrier, if one was needed.
            result = await store.TryReadAsync(
                transaction, serializable: true, Math.Min(estimatedBytes, responseBytesMax), token).ConfigureAwait(false);
            reservation.Resize(result is null ? 0 : MemoryCostOf(context, EstimateBytes(result)));
            if (result is not null)
            {
                reservation.BeginWaitingForClient(context.ResolveHttpContext().ResetAsStalled);
                return result;
            }
            if (estimatedBytes >= responseBytesMax)
                throw EtcdErrorStatus.ResponseTooLarge(responseBytesMax);
        }
    }

    private static void AttachToCall(ServerCallContext context, MemoryReservation reservation)
    {
        HttpContext http = context.ResolveHttpContext();
        http.Response.RegisterForDispose(reservation);
        reservation.BeginWaitingForClient(http.ResetAsStalled);
    }

    private static long EstimateBytes(OperationResult result) => result switch
    {
        PutResult put => EstimateBytes(put.Previous),
        DeleteResult delete => EstimateBytes(delete.Previous),
        RangeResult range => EstimateBytes(range.Items),
        TransactionResult nested => nested.Results.Sum(EstimateBytes),
    };
}
