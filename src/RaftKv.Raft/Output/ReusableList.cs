namespace RaftKv.Raft;

/// <summary>A reusable list that exposes its array to the reader. It is refilled after the reader has finished.</summary>
internal struct ReusableList<T>
{
    private const int InitialCapacity = 2;

    private T[]? _items;

    public int Count { get; private set; }

    public readonly ReadOnlyMemory<T> Items => _items.AsMemory(0, Count);

    public readonly ReadOnlySpan<T> Span => _items.AsSpan(0, Count);

    public void Add(T item)
    {
        if (_items is null || Count == _items.Length)
            Array.Resize(ref _items, Math.Max(InitialCapacity, 2 * Count));
        // Store through a span, which checks the array's type instead of each item's type (array covariance).
        _items.AsSpan()[Count++] = item;
    }

    /// <summary>Moves all items of another list to the end of this list.</summary>
    public void MoveFrom(ref ReusableList<T> other)
    {
        if (Count == 0)
        {
            (this, other) = (other, this);
            return;
        }
        foreach (T item in other.Span)
            Add(item);
        other.Clear();
    }

    public void Clear()
    {
        if (Count == 0)
            return;
        _items.AsSpan(0, Count).Clear();
        Count = 0;
    }
}
