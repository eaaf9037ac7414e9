namespace RaftKv.Coordination;

/// <summary>
/// Serializes this process's optimistic transactions on common keys, so that they do not conflict with each other. This only saves attempts: the
/// store decides what commits.
/// </summary>
internal sealed class KeyQueues(IKeyValueStore store, TimeProvider time)
{
    // Limits how long a transaction blocks the others if its function is slow, or waits for another transaction.
    private static readonly TimeSpan TurnMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();

    // The last arrival for each key. Each transaction waits only for earlier ones, so there is no deadlock.
    private readonly Dictionary<string, KeyReservation> _last = [];

    /// <summary>Acquires the keys, or returns null if another transaction holds or awaits any of them.</summary>
    public IDisposable? TryEnter(string[] keys)
    {
        lock (_lock)
            return keys.Any(_last.ContainsKey) ? null : Append(keys).Begin();
    }

    /// <summary>Acquires the keys after all earlier transactions that use any of them.</summary>
    public async ValueTask<IDisposable> EnterAsync(string[] keys, CancellationToken cancellationToken)
    {
        Task[] before;
        KeyReservation turn;
        lock (_lock)
        {
            before = [.. keys.Select(key => _last.GetValueOrDefault(key)?.Ended).OfType<Task>()];
            turn = Append(keys);
        }
        try
        {
            foreach (Task ended in before)
                await ended.WaitAsync(cancellationToken).InPlace();
            return turn.Begin();
        }
        catch (OperationCanceledException)
        {
            turn.Dispose();
            throw;
        }
    }

    private KeyReservation Append(string[] keys)
    {
        KeyReservation turn = new(this, keys, time);
        foreach (string key in keys)
            _last[key] = turn;
        return turn;
    }

    private void End(KeyReservation turn, string[] keys, TaskCompletionSource ended)
    {
        lock (_lock)
        {
            foreach (string key in keys.Where(key => _last.GetValueOrDefault(key) == turn))
                _last.Remove(key);
        }
        InlineCompletion.Complete(store, () => ended.TrySetResult());
    }

    private sealed class KeyReservation(KeyQueues queues, string[] keys, TimeProvider time) : IDisposable
    {
        private readonly TaskCompletionSource _ended = new();
        private ITimer? _limit;

        public Task Ended => _ended.Task;

        public KeyReservation Begin()
        {
            _limit = time.CreateTimer(static turn => ((KeyReservation)turn!).Dispose(), this, TurnMax, Timeout.InfiniteTimeSpan);
            return this;
        }

        public void Dispose()
        {
            _limit?.Dispose();
            queues.End(this, keys, _ended);
        }
    }
}
