namespace RaftKv.Raft;

/// <summary>A bounded pool of reusable objects.</summary>
/// <param name="countMax">The most objects to keep. Further objects are left to the garbage collector.</param>
internal struct BoundedPool<T>(int countMax)
    where T : class
{
    private T[] _items = [];
    private int _count;

    public T? TakeOrNull() => _count == 0 ? null : _items[--_count];

    public void Add(T item)
    {
        if (_count == countMax)
            return;
        if (_count == _items.Length)
            Array.Resize(ref _items, Math.Min(countMax, Math.Max(4, 2 * _count)));
        _items[_count++] = item;
    }
}
