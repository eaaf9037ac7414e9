using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Memory;

/// <summary>The memory for large answers and changes, from when they are read until their clients have taken them.</summary>
/// <remarks>
/// Sizes are known only after reading. So a little is read without asking, and if there is no room for it, it is dropped and read again once there
/// is: whoever waits holds nothing.
/// </remarks>
internal sealed class ResponseMemory(KeyValueStore store, TimeProvider time)
{
    // An answer is there as pairs, and in the connection's buffers. JSON is text of two bytes a letter, several times.
    private const int GrpcCopies = 2;
    private const int JsonCopies = 10;

    private const int PairBytes = 64;
    private const long AmpleBytes = 512L * 1024 * 1024;

    private readonly MemoryPool? _sorting = store.Memory.AnswerBytes < AmpleBytes ? new(store.Memory.AnswerBytes, int.MaxValue, time) : null;

    public MemoryPool Pool { get; } = new(store.Memory.AnswerBytes, waitingMax: int.MaxValue, time);

    /// <summary>How much is read without asking.</summary>
    public int UnaskedBytes => (int)Math.Clamp(Pool.BytesMax / 64, 64 * 1024, 4 * 1024 * 1024);

    /// <summary>What it takes to send so many bytes of pairs.</summary>
    public static long Cost(ServerCallContext context, long bytes) => bytes * (context is GatewayContext ? JsonCopies : GrpcCopies);

    public static long Bytes(KeyValue? pair) => pair is null ? 0 : PairBytes + pair.Key.Length + pair.Value.Length;

    public static long Bytes(IReadOnlyList<KeyValue> pairs) => pairs.Count == 1 ? Bytes(pairs[0]) : pairs.Sum(Bytes);

    public static long Bytes(WatchBatch batch) =>
        batch.Events.Sum(change => (change.Current is null ? PairBytes + change.Key.Length : Bytes(change.Current)) + Bytes(change.Previous));

    /// <summary>Has a call hold memory for its answer to its end.</summary>
    /// <returns>Whether there is room.</returns>
    public bool TryHold(ServerCallContext context, long bytes)
    {
        if (bytes <= CallMemory.SmallBytes)
            return true;
        if (Pool.TryReserve(Cost(context, bytes)) is not { } held)
            return false;
        Keep(context, held);
        return true;
    }

    /// <summary>Counts the answer to a write, which cannot be had again, to the end of its call.</summary>
    public void Hold(ServerCallContext context, OperationResult result)
    {
        if (Bytes(result) is > CallMemory.SmallBytes and long bytes)
            Keep(context, Pool.Take(Cost(context, bytes)));
    }

    /// <summary>Waits for room for so many bytes of pairs.</summary>
    /// <exception cref="RpcException">There was none in time.</exception>
    public ValueTask<Reservation> ReserveAsync(ServerCallContext context, long bytes) =>
        Pool.ReserveAsync(Cost(context, bytes), CallMemory.Patience(context.Http()), context.CancellationToken);

    /// <summary>Where memory is tight, snapshots and hashes take turns in as much again as there is for answers; else null at once.</summary>
    /// <exception cref="RpcException">Its turn did not come in time.</exception>
    public async ValueTask<Reservation?> ReserveSortingAsync(ServerCallContext context) => _sorting is null
        ? null
        : await _sorting.ReserveAsync(_sorting.BytesMax, CallMemory.Patience(context.Http()), context.CancellationToken).ConfigureAwait(false);

    /// <summary>Runs a transaction that only reads, whose answer is built whole.</summary>
    /// <exception cref="RpcException">There is no room for it now, or never will be.</exception>
    public async ValueTask<TransactionResult> ReadAsync(ServerCallContext context, Transaction transaction, bool serializable)
    {
        CancellationToken token = context.CancellationToken;
        TransactionResult? result = await store.TryReadAsync(transaction, serializable, UnaskedBytes, token).ConfigureAwait(false);
        if (result is not null && TryHold(context, Bytes(result)))
            return result;
        long most = Pool.BytesMax / Cost(context, 1);
        long bytes = result is null ? 4L * UnaskedBytes : Bytes(result);
        for (result = null; ; bytes *= 4)
        {
            Reservation held = await ReserveAsync(context, Math.Min(bytes, most)).ConfigureAwait(false);
            context.Http().Response.RegisterForDispose(held);
            // The first try has waited for the leader.
            result = await store.TryReadAsync(transaction, serializable: true, Math.Min(bytes, most), token).ConfigureAwait(false);
            held.Resize(result is null ? 0 : Cost(context, Bytes(result)));
            if (result is not null)
            {
                held.AwaitClient(context.Http().Abort);
                return result;
            }
            if (bytes >= most)
                throw EtcdStatus.AnswerTooLarge(most);
        }
    }

    private static void Keep(ServerCallContext context, Reservation held)
    {
        HttpContext http = context.Http();
        http.Response.RegisterForDispose(held);
        held.AwaitClient(http.Abort);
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
