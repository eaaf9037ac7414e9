using Grpc.Core;
using Microsoft.AspNetCore.Http;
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
internal sealed class ResponseMemory(KeyValueStore store, TimeProvider time)
{
    // A response takes twice its size in memory: as key-value pairs and in the connection's buffers. JSON adds several UTF-16 copies.
    private const int GrpcCopies = 2;
    private const int JsonCopies = 10;

    private const int PairBytes = 64;
    private const long ConcurrentSortBytesMin = 512L * 1024 * 1024;

    private readonly MemoryPool? _sortPool = store.Memory.AnswerBytes < ConcurrentSortBytesMin
        ? new(store.Memory.AnswerBytes, int.MaxValue, time)
        : null;

    public MemoryPool Pool { get; } = new(store.Memory.AnswerBytes, waitingMax: int.MaxValue, time);

    /// <summary>How much may be read without a reservation.</summary>
    public int UnreservedBytesMax => (int)Math.Clamp(Pool.BytesMax / 64, 64 * 1024, 4 * 1024 * 1024);

    /// <summary>Estimates the memory needed to send key-value pairs of the given size.</summary>
    public static long Cost(ServerCallContext context, long bytes) => bytes * (context is GatewayContext ? JsonCopies : GrpcCopies);

    public static long Bytes(KeyValue? pair) => pair is null ? 0 : PairBytes + pair.Key.Length + pair.Value.Length;

    public static long Bytes(IReadOnlyList<KeyValue> pairs) => pairs.Count == 1 ? Bytes(pairs[0]) : pairs.Sum(Bytes);

    public static long Bytes(WatchBatch batch) =>
        batch.Events.Sum(change => (change.Current is null ? PairBytes + change.Key.Length : Bytes(change.Current)) + Bytes(change.Previous));

    /// <summary>Reserves memory for a response until its call ends, without waiting.</summary>
    /// <returns>False if the pool has no room.</returns>
    public bool TryReserve(ServerCallContext context, long bytes)
    {
        if (bytes <= CallMemory.SmallBytes)
            return true;
        if (Pool.TryReserve(Cost(context, bytes)) is not { } reservation)
            return false;
        AttachToCall(context, reservation);
        return true;
    }

    /// <summary>
    /// Accounts for a write's response until its call ends. This may exceed the pool's size, because the response cannot be read again.
    /// </summary>
    public void ForceReserve(ServerCallContext context, OperationResult result)
    {
        if (Bytes(result) is > CallMemory.SmallBytes and long bytes)
            AttachToCall(context, Pool.ForceReserve(Cost(context, bytes)));
    }

    /// <summary>Waits for the memory to send key-value pairs of the given size.</summary>
    /// <exception cref="RpcException">The wait timed out.</exception>
    public ValueTask<MemoryReservation> ReserveAsync(ServerCallContext context, long bytes) =>
        Pool.ReserveAsync(Cost(context, bytes), CallMemory.WaitTimeout(context.Http()), context.CancellationToken);

    /// <summary>
    /// If memory is limited, makes snapshots and hashes run one at a time, by reserving all of a second pool that has the size of the response pool.
    /// Otherwise returns null immediately.
    /// </summary>
    /// <exception cref="RpcException">The wait timed out.</exception>
    public async ValueTask<MemoryReservation?> ReserveSortingAsync(ServerCallContext context) => _sortPool is null
        ? null
        : await _sortPool.ReserveAsync(_sortPool.BytesMax, CallMemory.WaitTimeout(context.Http()), context.CancellationToken).ConfigureAwait(false);

    /// <summary>Runs a read-only transaction, whose whole response is built in memory.</summary>
    /// <exception cref="RpcException">No memory became available in time, or the response is larger than the pool.</exception>
    public async ValueTask<TransactionResult> ReadAsync(ServerCallContext context, Transaction transaction, bool serializable)
    {
        CancellationToken token = context.CancellationToken;
        TransactionResult? result = await store.TryReadAsync(transaction, serializable, UnreservedBytesMax, token).ConfigureAwait(false);
        if (result is not null && TryReserve(context, Bytes(result)))
            return result;
        long limit = Pool.BytesMax / Cost(context, 1);
        long bytes = result is null ? 4L * UnreservedBytesMax : Bytes(result);
        for (result = null; ; bytes *= 4)
        {
            MemoryReservation reservation = await ReserveAsync(context, Math.Min(bytes, limit)).ConfigureAwait(false);
            context.Http().Response.RegisterForDispose(reservation);
            // The first attempt has already passed the read barrier, if one was needed.
            result = await store.TryReadAsync(transaction, serializable: true, Math.Min(bytes, limit), token).ConfigureAwait(false);
            reservation.Resize(result is null ? 0 : Cost(context, Bytes(result)));
            if (result is not null)
            {
                reservation.BeginClientWait(context.Http().Abort);
                return result;
            }
            if (bytes >= limit)
                throw EtcdStatus.ResponseTooLarge(limit);
        }
    }

    private static void AttachToCall(ServerCallContext context, MemoryReservation reservation)
    {
        HttpContext http = context.Http();
        http.Response.RegisterForDispose(reservation);
        reservation.BeginClientWait(http.Abort);
    }

    private static long Bytes(OperationResult result) => result switch
    {
        PutResult put => Bytes(put.Previous),
        DeleteResult delete => Bytes(delete.Previous),
        RangeResult range => Bytes(range.Items),
        TransactionResult nested => nested.Results.Sum(Bytes),
        _ => 0,
    };
}
