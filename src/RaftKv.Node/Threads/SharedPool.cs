namespace RaftKv;

/// <summary>A process-wide pool for objects of one type. Thread-safe. An object that is never returned only costs an allocation.</summary>
internal static class SharedPool<T>
    where T : class, new()
{
    // About the usual number in flight. Objects returned beyond this are left to the garbage collector.
    private const int KeptMax = 1024;

    private static readonly Lock _lock = new();
    private static readonly Stack<T> _kept = new();

    // One cached object for each thread, so that a thread that completes one request and starts the next needs no lock.
    [ThreadStatic]
    private static T? _threadLocal;

    public static T Take()
    {
        if (_threadLocal is { } near)
        {
            _threadLocal = null;
            return near;
        }
        lock (_lock)
        {
            if (_kept.TryPop(out T? kept))
                return kept;
        }
        return new T();
    }

    /// <summary>Returns an object to the pool. Nothing else may still refer to it.</summary>
    public static void GiveBack(T used)
    {
        if (_threadLocal is null)
        {
            _threadLocal = used;
            return;
        }
        lock (_lock)
        {
            if (_kept.Count < KeptMax)
                _kept.Push(used);
        }
    }
}
