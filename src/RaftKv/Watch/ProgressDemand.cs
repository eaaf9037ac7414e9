namespace RaftKv.Watch;

/// <summary>Tells an embedded store when the consumer of a watch needs progress reports. Otherwise every write would wake the watch.</summary>
internal sealed class ProgressDemand
{
    private int _waiterCount;

    /// <summary>Raised after a waiter was added.</summary>
    public event Action? Raised;

    public bool HasWaiters => Volatile.Read(ref _waiterCount) > 0;

    public void AddWaiter()
    {
        Interlocked.Increment(ref _waiterCount);
        Raised?.Invoke();
    }

    public void RemoveWaiter() => Interlocked.Decrement(ref _waiterCount);
}
