namespace RaftKv;

/// <summary>A process-wide pool for objects of one type. Thread-safe. An object that is never returned only costs an allocation.</summary>
internal static class SharedPool<T>
    where T : class, new()
{
    // About the usual number in flight. Objects returned beyond this are left to the garbage collector.
    private const int Capacity = 1024;

    private static readonly Lock _lock = new();
    private static readonly Stack<T> _pooled = new();

    // One cached object for each thread, so that a thread that completes one request and starts the next needs no lock.
    [ThreadStatic]
    private static T? _threadLocal;

    public static T Rent()
    {
        if (_threadLocal is { } cached)
        {
            _threadLocal = null;
            return cached;
        }
        lock (_lock)
        {
            if (_pooled.TryPop(out T? pooled))
                return pooled;
        }
        return new T();
    }

    /// <summary>Returns an object to the pool. Nothing else may still refer to it.</summary>
    public static void Return(T item)
    {
        if (_threadLocal is null)
        {
            _threadLocal = item;
            return;
        }
        lock (_lock)
        {
            if (_pooled.Count < Capacity)
                _pooled.Push(item);
        }
    }
}
