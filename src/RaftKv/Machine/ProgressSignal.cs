namespace RaftKv.Machine;

/// <summary>Wakes the waiters for some state. They continue inline, so they must switch to another thread before they do any work.</summary>
internal sealed class ProgressSignal
{
    private TaskCompletionSource _nextNotification = new();

    /// <summary>Completes at the next notification. Get it before you read the state, so that no change is missed.</summary>
    public Task NextNotification => Volatile.Read(ref _nextNotification).Task;

    public void Notify() => Interlocked.Exchange(ref _nextNotification, new TaskCompletionSource()).SetResult();
}
