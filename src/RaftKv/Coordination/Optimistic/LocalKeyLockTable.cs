namespace RaftKv.Coordination;

/// <summary>
/// Serializes this process's optimistic transactions on common keys, so that they do not conflict with each other. This only saves attempts: the
/// store decides what commits.
/// </summary>
internal sealed class LocalKeyLockTable(IKeyValueStore store, TimeProvider time)
{
    // Limits how long a transaction blocks the others if its function is slow, or waits for another transaction.
    private static readonly TimeSpan ReservationTimeMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();

    // The last arrival for each key. Each transaction waits only for earlier ones, so there is no deadlock.
    private readonly Dictionary<string, KeyReservation> _lastReservations = [];

    /// <summary>Acquires the keys, or returns null if another transaction holds or awaits any of them.</summary>
    public IDisposable? TryEnter(string[] keys)
    {
        lock (_lock)
            return keys.Any(_lastReservations.ContainsKey) ? null : Append(keys).Begin();
    }

    /// <summary>Acquires the keys after all earlier transactions that use any of them.</summary>
    public async ValueTask<IDisposable> EnterAsync(string[] keys, CancellationToken cancellationToken)
    {
        Task[] predecessors;
        KeyReservation reservation;
        lock (_lock)
        {
            predecessors = [.. keys.Select(key => _lastReservations.GetValueOrDefault(key)?.Ended).OfType<Task>()];
            reservation = Append(keys);
        }
        try
        {
            foreach (Task ended in predecessors)
                await ended.WaitAsync(cancellationToken).InPlace();
            return reservation.Begin();
        }
        catch (OperationCanceledException)
        {
            reservation.Dispose();
            throw;
        }
    }

    private KeyReservation Append(string[] keys)
    {
        KeyReservation reservation = new(this, keys, time);
        foreach (string key in keys)
            _lastReservations[key] = reservation;
        return reservation;
    }

    private void End(KeyReservation reservation, string[] keys, TaskCompletionSource ended)
    {
        lock (_lock)
        {
            foreach (string key in keys.Where(key => _lastReservations.GetValueOrDefault(key) == reservation))
                _lastReservations.Remove(key);
        }
        InlineCompletion.Complete(store, () => ended.TrySetResult());
    }

    private sealed class KeyReservation(LocalKeyLockTable keyLocks, string[] keys, TimeProvider time) : IDisposable
    {
        private readonly TaskCompletionSource _ended = new();
        private ITimer? _timer;

        public Task Ended => _ended.Task;

        public KeyReservation Begin()
        {
            _timer = time.CreateTimer(
                static reservation => ((KeyReservation)reservation!).Dispose(), this, ReservationTimeMax, Timeout.InfiniteTimeSpan);
            return this;
        }

        public void Dispose()
        {
            _timer?.Dispose();
            keyLocks.End(this, keys, _ended);
        }
    }
}
