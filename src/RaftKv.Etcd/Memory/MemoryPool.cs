using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Memory;

/// <summary>A memory budget that calls wait for in FIFO order. Thread-safe.</summary>
/// <remarks>
/// A reservation larger than the pool is granted when the pool is unused. While a call waits, the pool aborts calls whose clients have stopped
/// sending or reading. Otherwise a few such clients could block all others forever. To avoid deadlock, never wait for a pool while holding a
/// reservation from it.
/// </remarks>
/// <param name="bytesMax">The size of the pool.</param>
/// <param name="waitingMax">The maximum number of waiting calls.</param>
/// <param name="time">The clock.</param>
internal sealed class MemoryPool(long bytesMax, int waitingMax, TimeProvider time)
{
    // A client counts as stalled after StallMin, plus one second for each BytesPerSecond that it has reserved.
    private const int BytesPerSecond = 4 * 1024 * 1024;
    private static readonly TimeSpan StallMin = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LookPause = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly HashSet<Reservation> _held = [];
    private readonly LinkedList<Waiter> _waiting = new();
    private long _used;

    public long BytesMax => bytesMax;

    public long BytesUsed => Volatile.Read(ref _used);

    /// <summary>Reserves memory without waiting. Returns null if there is not enough, or if other calls are waiting.</summary>
    public Reservation? TryReserve(long bytes)
    {
        lock (_lock)
            return _waiting.Count == 0 && Fits(bytes) ? Add(bytes) : null;
    }

    /// <summary>Accounts for memory that is already allocated, even if that exceeds the pool's size.</summary>
    public Reservation Take(long bytes)
    {
        lock (_lock)
            return Add(bytes);
    }

    /// <summary>Waits for memory and reserves it.</summary>
    /// <exception cref="Grpc.Core.RpcException">Too many calls are waiting, or the wait timed out.</exception>
    public async ValueTask<Reservation> ReserveAsync(long bytes, TimeSpan patience, CancellationToken cancellationToken) =>
        await TryReserveAsync(bytes, patience, cancellationToken).ConfigureAwait(false) ?? throw EtcdStatus.NoMemory.Error();

    /// <summary>Waits for memory and reserves it. Returns null if too many calls are waiting, or if the wait times out.</summary>
    public async ValueTask<Reservation?> TryReserveAsync(long bytes, TimeSpan patience, CancellationToken cancellationToken)
    {
        LinkedListNode<Waiter> waiter;
        lock (_lock)
        {
            if (TryReserve(bytes) is { } free)
                return free;
            if (_waiting.Count >= waitingMax)
                return null;
            waiter = _waiting.AddLast(new Waiter(bytes));
        }
        Task<Reservation> granted = waiter.Value.Task;
        for (long start = time.GetTimestamp(); ;)
        {
            await ((Task)granted).WaitAsync(LookPause, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_lock)
            {
                if (waiter == _waiting.First)
                    AbortStalled();
                // An aborted call may release its memory synchronously, which grants this waiter.
                if (waiter.List is null)
                    break;
                if (!cancellationToken.IsCancellationRequested && time.GetElapsedTime(start) < patience)
                    continue;
                _waiting.Remove(waiter);
                Grant();
            }
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
        return await granted.ConfigureAwait(false);
    }

    public void Mark(Reservation reservation, Action? abort)
    {
        lock (_lock)
            reservation.Stall = abort is null ? null : (time.GetTimestamp(), abort);
    }

    public void Resize(Reservation reservation, long bytes)
    {
        lock (_lock)
        {
            (_used, reservation.Bytes) = (_used + bytes - reservation.Bytes, bytes);
            Grant();
        }
    }

    public void Release(Reservation reservation)
    {
        lock (_lock)
        {
            if (_held.Remove(reservation))
                Resize(reservation, 0);
        }
    }

    private bool Fits(long bytes) => _used == 0 || _used + bytes <= bytesMax;

    private Reservation Add(long bytes)
    {
        Reservation reservation = new(this, bytes);
        _held.Add(reservation);
        _used += bytes;
        return reservation;
    }

    private void Grant()
    {
        while (_waiting.First?.Value is { } first && Fits(first.Bytes))
        {
            _waiting.RemoveFirst();
            first.SetResult(Add(first.Bytes));
        }
    }

    // Must run under the lock. After a call ends, Kestrel reuses its context, so a late abort could hit another call.
    private void AbortStalled()
    {
        foreach (Reservation held in _held.Where(HasStalled).ToArray())
        {
            Action? abort = _held.Contains(held) ? held.Stall?.Abort : null;
            held.Stall = null;
            abort?.Invoke();
        }
    }

    private bool HasStalled(Reservation held) =>
        held.Stall is { } stall && time.GetElapsedTime(stall.Since) > StallMin + TimeSpan.FromSeconds((double)held.Bytes / BytesPerSecond);

    private sealed class Waiter(long bytes) : TaskCompletionSource<Reservation>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Bytes => bytes;
    }
}
