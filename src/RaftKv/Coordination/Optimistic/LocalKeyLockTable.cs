namespace RaftKv.Coordination;

/// <summary>
/// Serializes this process's optimistic transactions on common keys, so that they do not conflict with each other. This only saves attempts: the
/// store decides what commits.
/// </summary>
internal sealed class LocalKeyLockTable(IKeyValueStore store, TimeProvider timeProvider)
{
    // Limits how long a transaction blocks the others if its function is slow, or waits for another transaction.
    private static readonly TimeSpan ReservationTimeMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();

    // The last arrival for each key. Each transaction waits only for earlier ones, so there is no deadlock.
    private readonly Dictionary<string, KeyReservation> _lastReservationByKey = [];

    /// <summary>Acquires the keys, or returns null if another transaction holds or awaits any of them.</summary>
    public IDisposable? TryLockKeys(string[] keys)
    {
        lock (_lock)
            return keys.Any(_lastReservationByKey.ContainsKey) ? null : AppendReservation(keys).StartExpiryTimer();
    }

    /// <summary>Acquires the keys after all earlier transactions that use any of them.</summary>
    public async ValueTask<IDisposable> LockKeysAsync(string[] keys, CancellationToken cancellationToken)
    {
        Task[] predecessorTasks;
        KeyReservation reservation;
        lock (_lock)
        {
            predecessorTasks = [.. keys.Select(key => _lastReservationByKey.GetValueOrDefault(key)?.EndedTask).OfType<Task>()];
            reservation = AppendReservation(keys);
        }
        try
        {
            foreach (Task predecessorTask in predecessorTasks)
                await predecessorTask.OrCanceled(cancellationToken).InPlace();
            return reservation.StartExpiryTimer();
        }
        catch (OperationCanceledException)
        {
            reservation.Dispose();
            throw;
        }
    }

    private KeyReservation AppendReservation(string[] keys)
    {
        KeyReservation reservation = new(this, keys, timeProvider);
        foreach (string key in keys)
            _lastReservationByKey[key] = reservation;
        return reservation;
    }

    private void EndReservation(KeyReservation reservation, string[] keys, TaskCompletionSource endedSource)
    {
        lock (_lock)
        {
            foreach (string key in keys.Where(key => _lastReservationByKey.GetValueOrDefault(key) == reservation))
                _lastReservationByKey.Remove(key);
        }
        InlineCompletionRunner.RunAsLibraryThread(store, () => endedSource.TrySetResult());
    }

    private sealed class KeyReservation(LocalKeyLockTable keyLocks, string[] keys, TimeProvider timeProvider) : IDisposable
    {
        private readonly TaskCompletionSource _endedSource = new();
        private ITimer? _expiryTimer;

        public Task EndedTask => _endedSource.Task;

        public KeyReservation StartExpiryTimer()
        {
            _expiryTimer = timeProvider.CreateTimer(
                static reservation => ((KeyReservation)reservation!).Dispose(), this, ReservationTimeMax, Timeout.InfiniteTimeSpan);
            return this;
        }

        public void Dispose()
        {
            _expiryTimer?.Dispose();
            keyLocks.EndReservation(this, keys, _endedSource);
        }
    }
}
