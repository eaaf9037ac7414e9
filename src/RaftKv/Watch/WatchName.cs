namespace RaftKv.Watch;

/// <summary>Which keys a group of watches is for: equal for equal ranges, and easily made of a key to find who watches it.</summary>
/// <param name="Length">How long the prefix is that the keys share; or one of the constants.</param>
/// <param name="Key">The key or the prefix; for another range its start and end.</param>
internal readonly record struct WatchName(int Length, ReadOnlyMemory<byte> Key)
{
    public const int SingleKey = -1;
    public const int OtherRange = -2;

    public static WatchName Of(KeyRange keys)
    {
        if (keys.IsSingle)
            return new WatchName(SingleKey, keys.Start);
        if (IsPrefix(keys))
            return new WatchName(keys.Start.Length, keys.Start);
        ReadOnlyMemory<byte> end = keys.End ?? default;
        // Without an end a range has all keys from its start on, and with an empty end it has none.
        int endLength = keys.End?.Length ?? -1;
        return new WatchName(OtherRange, (byte[])[.. BitConverter.GetBytes(endLength), .. keys.Start.Span, .. end.Span]);
    }

    public bool Equals(WatchName other) => Length == other.Length && Key.Span.SequenceEqual(other.Key.Span);

    public override int GetHashCode()
    {
        HashCode hash = default;
        hash.Add(Length);
        hash.AddBytes(Key.Span);
        return hash.ToHashCode();
    }

    // Whether the range holds whatever begins with its start: as KeyRange.Prefix makes its end.
    private static bool IsPrefix(KeyRange keys)
    {
        if (keys.End is not { IsEmpty: false } end || end.Length > keys.Start.Length)
            return false;
        ReadOnlySpan<byte> start = keys.Start.Span;
        int last = end.Length - 1;
        return start[..last].SequenceEqual(end.Span[..last]) && start[last] + 1 == end.Span[last]
            && !start[(last + 1)..].ContainsAnyExcept((byte)0xFF);
    }
}
