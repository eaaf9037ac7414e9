namespace RaftKv;

/// <summary>
/// Objects that were used and can be used again, of one kind for the whole process. Thread-safe. Who never gives one back costs an allocation
/// and nothing else.
/// </summary>
internal static class Spares<T>
    where T : class, new()
{
    // As many as are usually under way at a time. What comes back beyond that is left to the collector.
    private const int KeptMax = 1024;

    private static readonly Lock _lock = new();
    private static readonly Stack<T> _kept = new();

    // Who ends one request and makes the next needs no lock.
    [ThreadStatic]
    private static T? _near;

    public static T Take()
    {
        if (_near is { } near)
        {
            _near = null;
            return near;
        }
        lock (_lock)
        {
            if (_kept.TryPop(out T? kept))
                return kept;
        }
        return new T();
    }

    /// <summary>Nobody else knows the object any more.</summary>
    public static void GiveBack(T used)
    {
        if (_near is null)
        {
            _near = used;
            return;
        }
        lock (_lock)
        {
            if (_kept.Count < KeptMax)
                _kept.Push(used);
        }
    }
}
