namespace RaftKv.Coordination;

/// <summary>Wakes a loop. A signal that arrives while the loop is working ends its next wait.</summary>
internal sealed class WakeSignal(IKeyValueStore store, TimeProvider timeProvider)
{
    private TaskCompletionSource _signal = new();

    public void Set()
    {
        // The barrier publishes the caller's change before the signal is read. Otherwise the loop could miss both.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _signal) is { Task.IsCompleted: false } signal)
            InlineCompletionRunner.RunAsLibraryThread(store, () => signal.TrySetResult());
    }

    /// <param name="timeout">The longest wait, or null for no limit.</param>
    public async ValueTask WaitAsync(TimeSpan? timeout)
    {
        if (!_signal.Task.IsCompleted)
        {
            // Timers round down to milliseconds, which would make the loop spin just before a deadline.
            using ITimer? timer = timeout + TimeSpan.FromMilliseconds(1) is { } dueTime
                ? timeProvider.CreateTimer(static signal => ((WakeSignal)signal!).Set(), this, dueTime, Timeout.InfiniteTimeSpan)
                : null;
            await _signal.Task.InPlace();
        }
        Interlocked.Exchange(ref _signal, new TaskCompletionSource());
    }
}
