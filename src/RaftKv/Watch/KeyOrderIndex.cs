namespace RaftKv.Watch;

/// <summary>An index of changes by key, to find the changes in a range without scanning all of them.</summary>
internal sealed class KeyOrderIndex
{
    private readonly Func<int, ReadOnlyMemory<byte>> _keyAt;
    private readonly int[] _places;

    /// <param name="count">The number of changes.</param>
    /// <param name="keyAt">Returns the key of the change at an index.</param>
    public KeyOrderIndex(int count, Func<int, ReadOnlyMemory<byte>> keyAt)
    {
        _keyAt = keyAt;
        _places = [.. Enumerable.Range(0, count)];
        Array.Sort(_places, (left, right) => keyAt(left).Span.SequenceCompareTo(keyAt(right).Span));
    }

    /// <summary>Returns the indexes of the changes in a range, ascending. Returns null if so many match that a full scan is as fast.</summary>
    public int[]? Find(KeyRange keys)
    {
        int first = FirstAtLeast(keys.Start.Span);
        int end = Math.Max(first, keys.End is { } last ? FirstAtLeast(last.Span) : _places.Length);
        if (end - first > Math.Max(1, _places.Length / 16))
            return null;
        int[] found = _places[first..end];
        Array.Sort(found);
        return found;
    }

    private int FirstAtLeast(ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, _places.Length);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _keyAt(_places[middle]).Span.SequenceCompareTo(key) < 0 ? (middle + 1, high) : (low, middle);
        }
        return low;
    }
}
