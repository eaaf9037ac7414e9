using RaftKv.Storage;

namespace RaftKv;

/// <summary>A process-wide pool for objects of one type. Thread-safe. An object that is never returned only costs an allocation.</summary>
internal static class SharedObjectPool<T>
    where T : class, new()
{
    // About the usual number in flight. Objects returned beyond this are left to the garbage collector.
    private const int Capacity = 1024;

    private static readonly Lock _lock = new();
    private static readonly Stack<T> _sharedItems = new();

    // One cached object for each thread, so that a thread that completes one request and starts the next needs no lock.
    [ThreadStatic]
    private static T? _threadLocalItem;

    public static T Rent()
    {
        if (_threadLocalItem is { } threadLocalItem)
        {
            _threadLocalItem = null;
            return threadLocalItem;
        }
        using (Uninterruptible.Enter(_lock))
        {
            if (_sharedItems.TryPop(out T? sharedItem))
                return sharedItem;
        }
        return new T();
    }

    /// <summary>Returns an object to the pool. Nothing else may still refer to it.</summary>
    public static void Return(T item)
    {
        if (_threadLocalItem is null)
        {
            _threadLocalItem = item;
            return;
        }
        using (Uninterruptible.Enter(_lock))
        {
            if (_sharedItems.Count < Capacity)
                _sharedItems.Push(item);
        }
    }
}
