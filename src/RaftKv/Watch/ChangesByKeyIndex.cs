namespace RaftKv.Watch;

/// <summary>An index of changes by key, to find the changes in a range without scanning all of them.</summary>
internal sealed class ChangesByKeyIndex
{
    private readonly Func<int, ReadOnlyMemory<byte>> _keyAt;
    private readonly int[] _changeIndexesInKeyOrder;

    /// <param name="count">The number of changes.</param>
    /// <param name="keyAt">Returns the key of the change at an index.</param>
    public ChangesByKeyIndex(int count, Func<int, ReadOnlyMemory<byte>> keyAt)
    {
        _keyAt = keyAt;
        _changeIndexesInKeyOrder = [.. Enumerable.Range(0, count)];
        Array.Sort(_changeIndexesInKeyOrder, (left, right) => keyAt(left).Span.SequenceCompareTo(keyAt(right).Span));
    }

    /// <summary>Returns the indexes of the changes in a range, ascending. Returns null if so many match that a full scan is as fast.</summary>
    public int[]? FindChangeIndexes(KeyRange keyRange)
    {
        int startPosition = LowerBound(keyRange.Start.Span);
        int endPosition = Math.Max(startPosition, keyRange.End is { } endKey ? LowerBound(endKey.Span) : _changeIndexesInKeyOrder.Length);
        if (endPosition - startPosition > Math.Max(1, _changeIndexesInKeyOrder.Length / 16))
            return null;
        int[] matchingIndexes = _changeIndexesInKeyOrder[startPosition..endPosition];
        Array.Sort(matchingIndexes);
        return matchingIndexes;
    }

    private int LowerBound(ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, _changeIndexesInKeyOrder.Length);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _keyAt(_changeIndexesInKeyOrder[middle]).Span.SequenceCompareTo(key) < 0 ? (middle + 1, high) : (low, middle);
        }
        return low;
    }
}
