namespace RaftKv.Storage.Mvcc;

/// <summary>A key range, parsed from etcd's key and range end.</summary>
internal readonly struct KeyInterval
{
    private readonly ReadOnlyMemory<byte> _end;
    private readonly bool _isSingleKey;

    public KeyInterval(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd)
    {
        _isSingleKey = rangeEnd.IsEmpty;
        IsUnbounded = rangeEnd.Length == 1 && rangeEnd.Span[0] == 0;
        Start = key.Length == 1 && key.Span[0] == 0 && IsUnbounded ? default : key;
        _end = rangeEnd;
    }

    // Takes the bounds literally, whereas an end that is empty or a zero byte has a special meaning to etcd.
    private KeyInterval(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, bool isUnbounded) =>
        (Start, _end, IsUnbounded) = (start, end, isUnbounded);

    public ReadOnlyMemory<byte> Start { get; }

    /// <summary>Whether the range has no end.</summary>
    public bool IsUnbounded { get; }

    public bool IsSingleKey => _isSingleKey;

    public ReadOnlySpan<byte> End => _end.Span;

    /// <summary>Whether the bounds leave room for no key.</summary>
    public bool IsEmpty => !EndsAfter(Start.Span);

    /// <summary>Whether a key at or after <see cref="Start"/> is inside.</summary>
    public bool EndsAfter(ReadOnlySpan<byte> key)
        => _isSingleKey ? key.SequenceEqual(Start.Span) : IsUnbounded || key.SequenceCompareTo(_end.Span) < 0;

    public bool Contains(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Start.Span) >= 0 && EndsAfter(key);

    /// <summary>Whether another interval lies inside. Neither may be a single key.</summary>
    public bool Contains(KeyInterval inner) =>
        Start.Span.SequenceCompareTo(inner.Start.Span) <= 0 && (IsUnbounded || (!inner.IsUnbounded && inner.End.SequenceCompareTo(End) <= 0));

    /// <summary>The part before an interval that this one contains.</summary>
    public KeyInterval Before(KeyInterval inner) => new(Start, inner.Start, isUnbounded: false);

    /// <summary>The part after an interval that this one contains.</summary>
    public KeyInterval After(KeyInterval inner) => inner.IsUnbounded ? default : new(inner._end, _end, IsUnbounded);

    /// <summary>Copies the bounds, whose memory the caller may reuse. It must not be a single key.</summary>
    public KeyInterval Copy() => new(Start.ToArray(), _end.ToArray(), IsUnbounded);
}
