using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Memory;

/// <summary>Memory that calls take turns in, first come, first served. Thread-safe.</summary>
/// <remarks>
/// Whoever wants more than there is gets all of it. While somebody waits, calls whose clients have stopped sending or reading are aborted, or a few
/// of them would stop all others for good. Nobody waits for a pool while holding some of it.
/// </remarks>
/// <param name="bytesMax">How much there is.</param>
/// <param name="waitingMax">How many may wait.</param>
/// <param name="time">The clock.</param>
internal sealed class MemoryPool(long bytesMax, int waitingMax, TimeProvider time)
{
    // A client has this long, and a second more for each so many bytes.
    private const int BytesPerSecond = 4 * 1024 * 1024;
    private static readonly TimeSpan StallMin = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LookPause = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly HashSet<Reservation> _held = [];
    private readonly LinkedList<Waiter> _waiting = new();
    private long _used;

    public long BytesMax => bytesMax;

    public long BytesUsed => Volatile.Read(ref _used);

    /// <summary>Null when there is no room, or others wait for it.</summary>
    public Reservation? TryReserve(long bytes)
    {
        lock (_lock)
            return _waiting.Count == 0 && Fits(bytes) ? Add(bytes) : null;
    }

    /// <summary>Counts what is in memory already, with or without room.</summary>
    public Reservation Take(long bytes)
    {
        lock (_lock)
            return Add(bytes);
    }

    /// <summary>Waits for room.</summary>
    /// <exception cref="Grpc.Core.RpcException">Too many wait, or there was none in time.</exception>
    public async ValueTask<Reservation> ReserveAsync(long bytes, TimeSpan patience, CancellationToken cancellationToken) =>
        await TryReserveAsync(bytes, patience, cancellationToken).ConfigureAwait(false) ?? throw EtcdStatus.NoMemory.Error();

    /// <summary>Waits for room; null if too many wait, or there was none in time.</summary>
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
                if (waiter.List is null)
                    break;
                if (waiter == _waiting.First)
                    AbortStalled();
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

    // Within the lock: once a call has ended, what would abort it may belong to another one.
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
