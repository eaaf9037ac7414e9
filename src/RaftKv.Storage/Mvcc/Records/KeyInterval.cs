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

    public ReadOnlyMemory<byte> Start { get; }

    /// <summary>Whether the range has no end.</summary>
    public bool IsUnbounded { get; }

    public bool IsSingleKey => _isSingleKey;

    public ReadOnlySpan<byte> End => _end.Span;

    /// <summary>Whether a key at or after <see cref="Start"/> is inside.</summary>
    public bool EndsAfter(ReadOnlySpan<byte> key)
        => _isSingleKey ? key.SequenceEqual(Start.Span) : IsUnbounded || key.SequenceCompareTo(_end.Span) < 0;

    public bool Contains(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Start.Span) >= 0 && EndsAfter(key);
}
