using Grpc.Core;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Tests;

/// <summary>Calls take turns in a bounded memory.</summary>
public sealed class MemoryReservationPoolTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(10);

    private readonly ManualTime _time = new();
    private readonly MemoryReservationPool _pool;

    public MemoryReservationPoolTests() => _pool = new MemoryReservationPool(100, waitersMax: 2, _time);

    [Fact]
    public async Task Reservations_are_granted_in_order_and_an_oversized_one_gets_the_whole_pool()
    {
        MemoryReservation first = _pool.TryReserve(60)!;
        Task<MemoryReservation> large = Reserve(500);
        Task<MemoryReservation> small = Reserve(10);
        Assert.Null(_pool.TryReserve(1));
        Assert.Equal(StatusCode.ResourceExhausted, (await Assert.ThrowsAsync<RpcException>(() => Reserve(1))).StatusCode);

        first.Dispose();
        first.Dispose();
        Assert.Equal(500, _pool.BytesUsed);
        (await large).Dispose();
        (await small).Dispose();

        Assert.Equal(0, _pool.BytesUsed);
    }

    [Fact]
    public async Task A_cancelled_reservation_unblocks_the_next_waiter()
    {
        using MemoryReservation first = _pool.TryReserve(60)!;
        using CancellationTokenSource gone = new();
        Task<MemoryReservation> large = _pool.ReserveAsync(100, WaitLimit, gone.Token).AsTask();
        Task<MemoryReservation> small = Reserve(10);

        await gone.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => large);
        Assert.Equal(10, (await small).Bytes);
    }

    [Fact]
    public async Task Only_stalled_calls_are_aborted_and_only_when_other_calls_wait()
    {
        (MemoryReservation stalled, MemoryReservation working) = (_pool.TryReserve(50)!, _pool.TryReserve(50)!);
        stalled.BeginWaitingForClient(stalled.Dispose);
        working.BeginWaitingForClient(working.Dispose);
        working.EndWaitingForClient();
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal(100, _pool.BytesUsed);

        await PassTimeAsync(Reserve(50));
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => PassTimeAsync(Reserve(50)));

        Assert.Equal((0, 50, "etcdserver: too many requests"), (stalled.Bytes, working.Bytes, refused.Status.Detail));
    }

    [Fact]
    public async Task A_waiter_whose_timer_fires_after_its_timeout_gets_the_memory_of_the_call_that_it_aborts()
    {
        MemoryReservation stalled = _pool.TryReserve(100)!;
        stalled.BeginWaitingForClient(stalled.Dispose);
        Task<MemoryReservation> waiting = Reserve(50);

        _time.Advance(2 * WaitLimit);

        Assert.Equal((50, 50), ((await waiting).Bytes, _pool.BytesUsed));
    }

    private Task<MemoryReservation> Reserve(long bytes) => _pool.ReserveAsync(bytes, WaitLimit, default).AsTask();

    private async Task PassTimeAsync(Task waiting)
    {
        await Until.True(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return waiting.IsCompleted;
            },
            "the wait ends");
        await waiting;
    }
}
