using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Memory;

/// <summary>A memory budget that calls wait for in FIFO order. Thread-safe.</summary>
/// <remarks>
/// A reservation larger than the pool is granted when the pool is unused. While a call waits, the pool aborts calls whose clients have stopped
/// sending or reading. Otherwise a few such clients could block all others forever. To avoid deadlock, never wait for a pool while holding a
/// reservation from it.
/// </remarks>
/// <param name="bytesMax">The size of the pool.</param>
/// <param name="waitersMax">The maximum number of waiting calls.</param>
/// <param name="time">The clock.</param>
internal sealed class MemoryReservationPool(long bytesMax, int waitersMax, TimeProvider time)
{
    // A client counts as stalled after StallTimeoutMin, plus one second for each ClientBytesPerSecondMin that it has reserved.
    private const int ClientBytesPerSecondMin = 4 * 1024 * 1024;
    private static readonly TimeSpan StallTimeoutMin = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan StallCheckInterval = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly HashSet<MemoryReservation> _reservations = [];
    private readonly LinkedList<PendingReservation> _waiters = new();
    private long _usedBytes;

    public long BytesMax => bytesMax;

    public long BytesUsed => Volatile.Read(ref _usedBytes);

    /// <summary>Reserves memory without waiting. Returns null if there is not enough, or if other calls are waiting.</summary>
    public MemoryReservation? TryReserve(long bytes)
    {
        lock (_lock)
            return _waiters.Count == 0 && Fits(bytes) ? AddReservation(bytes) : null;
    }

    /// <summary>Accounts for memory that is already allocated, even if that exceeds the pool's size.</summary>
    public MemoryReservation ForceReserve(long bytes)
    {
        lock (_lock)
            return AddReservation(bytes);
    }

    /// <summary>Waits for memory and reserves it.</summary>
    /// <exception cref="Grpc.Core.RpcException">Too many calls are waiting, or the wait timed out.</exception>
    public async ValueTask<MemoryReservation> ReserveAsync(long bytes, TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryReserveAsync(bytes, timeout, cancellationToken).ConfigureAwait(false) ?? throw EtcdErrorStatus.NoMemory.ToException();

    /// <summary>Waits for memory and reserves it. Returns null if too many calls are waiting, or if the wait times out.</summary>
    public async ValueTask<MemoryReservation?> TryReserveAsync(long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        LinkedListNode<PendingReservation> waiter;
        lock (_lock)
        {
            if (TryReserve(bytes) is { } immediateReservation)
                return immediateReservation;
            if (_waiters.Count >= waitersMax)
                return null;
            waiter = _waiters.AddLast(new PendingReservation(bytes));
        }
        Task<MemoryReservation> grantTask = waiter.Value.Task;
        for (long startedAt = time.GetTimestamp(); ;)
        {
            await ((Task)grantTask).WaitAsync(StallCheckInterval, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_lock)
            {
                if (waiter == _waiters.First)
                    AbortStalledCalls();
                // An aborted call may release its memory synchronously, which grants this waiter.
                if (waiter.List is null)
                    break;
                if (!cancellationToken.IsCancellationRequested && time.GetElapsedTime(startedAt) < timeout)
                    continue;
                _waiters.Remove(waiter);
                GrantMemoryToWaiters();
            }
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
        return await grantTask.ConfigureAwait(false);
    }

    public void SetStallHandler(MemoryReservation reservation, Action? abort)
    {
        lock (_lock)
            reservation.WaitingForClientState = abort is null ? null : (time.GetTimestamp(), abort);
    }

    public void Resize(MemoryReservation reservation, long bytes)
    {
        lock (_lock)
        {
            (_usedBytes, reservation.Bytes) = (_usedBytes + bytes - reservation.Bytes, bytes);
            GrantMemoryToWaiters();
        }
    }

    public void Release(MemoryReservation reservation)
    {
        lock (_lock)
        {
            if (_reservations.Remove(reservation))
                Resize(reservation, 0);
        }
    }

    private bool Fits(long bytes) => _usedBytes == 0 || _usedBytes + bytes <= bytesMax;

    private MemoryReservation AddReservation(long bytes)
    {
        MemoryReservation reservation = new(this, bytes);
        _reservations.Add(reservation);
        _usedBytes += bytes;
        return reservation;
    }

    private void GrantMemoryToWaiters()
    {
        while (_waiters.First?.Value is { } firstWaiter && Fits(firstWaiter.Bytes))
        {
            _waiters.RemoveFirst();
            firstWaiter.SetResult(AddReservation(firstWaiter.Bytes));
        }
    }

    // Must run under the lock. After a call ends, Kestrel reuses its context, so a late abort could hit another call.
    private void AbortStalledCalls()
    {
        foreach (MemoryReservation reservation in _reservations.Where(HasClientStalled).ToArray())
        {
            Action? abort = _reservations.Contains(reservation) ? reservation.WaitingForClientState?.Abort : null;
            reservation.WaitingForClientState = null;
            abort?.Invoke();
        }
    }

    private bool HasClientStalled(MemoryReservation reservation) =>
        reservation.WaitingForClientState is { } clientWait
            && time.GetElapsedTime(clientWait.Since) > StallTimeoutMin + TimeSpan.FromSeconds((double)reservation.Bytes / ClientBytesPerSecondMin);

    private sealed class PendingReservation(long bytes) : TaskCompletionSource<MemoryReservation>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Bytes => bytes;
    }
}
