namespace RaftKv.Watch;

/// <summary>A key or key range with value equality, used to look up a group of watches. It is cheap to create from a single key.</summary>
/// <param name="Start">The key, or the start of the range.</param>
/// <param name="End">The end of the range. Null for an unbounded range or a single key.</param>
/// <param name="IsSingle">Whether it identifies a single key.</param>
internal readonly record struct WatchRangeKey(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte>? End, bool IsSingle)
{
    public static WatchRangeKey Of(KeyRange keys) => keys.IsSingle ? Of(keys.Start) : new WatchRangeKey(keys.Start, keys.End, IsSingle: false);

    public static WatchRangeKey Of(ReadOnlyMemory<byte> key) => new(key, End: null, IsSingle: true);

    public bool Equals(WatchRangeKey other) => (IsSingle, End.HasValue) == (other.IsSingle, other.End.HasValue)
        && Start.Span.SequenceEqual(other.Start.Span) && End.GetValueOrDefault().Span.SequenceEqual(other.End.GetValueOrDefault().Span);

    public override int GetHashCode()
    {
        HashCode hash = default;
        hash.AddBytes(Start.Span);
        hash.AddBytes(End.GetValueOrDefault().Span);
        return hash.ToHashCode();
    }
}
