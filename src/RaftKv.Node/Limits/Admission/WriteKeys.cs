namespace RaftKv.Node.Limits;

/// <summary>The keys and other resources that a write reads or changes. It copies what it is given.</summary>
internal sealed class WriteKeys
{
    // The first byte of each bound separates the kinds of resources.
    private const byte KeyPrefix = 0;
    private const byte LeasePrefix = 1;
    private const byte RecordsPrefix = 2;
    private const byte LanePrefix = 3;

    /// <summary>Each interval includes its start, excludes its end, and is not empty.</summary>
    public List<(byte[] Start, byte[] End)> Intervals { get; } = new(capacity: 1);

    public WriteKeys AddKey(ReadOnlySpan<byte> key) => AddPoint(KeyPrefix, key);

    /// <summary>Adds a range of keys. Without an end, it includes all later keys.</summary>
    public WriteKeys AddRange(ReadOnlySpan<byte> start, ReadOnlyMemory<byte>? end) =>
        Add([KeyPrefix, .. start], end is { } bound ? [KeyPrefix, .. bound.Span] : [KeyPrefix + 1]);

    public WriteKeys AddLease(long id) => AddPoint(LeasePrefix, BitConverter.GetBytes(id));

    public WriteKeys AddRecords() => AddPoint(RecordsPrefix, []);

    /// <summary>Adds all keys, leases and records, for a write whose effects are unknown.</summary>
    public WriteKeys AddEverything() => Add([KeyPrefix], [LanePrefix]);

    /// <summary>Adds a resource that exists only to make otherwise unrelated writes take turns.</summary>
    public WriteKeys AddLane(long number) => AddPoint(LanePrefix, BitConverter.GetBytes(number));

    private WriteKeys AddPoint(byte prefix, ReadOnlySpan<byte> name) => Add([prefix, .. name], [prefix, .. name, 0]);

    private WriteKeys Add(byte[] start, byte[] end)
    {
        if (start.AsSpan().SequenceCompareTo(end) < 0)
            Intervals.Add((start, end));
        return this;
    }
}
