namespace RaftKv.Node.Limits;

/// <summary>Tracks which pending writes must follow earlier ones, because their keys overlap. Not thread-safe.</summary>
/// <remarks>
/// Each key belongs to the last write that has it, and a new write depends only on those owners. That keeps the cost of a write logarithmic. A write
/// that leaves early therefore stays in the graph until its own blockers have left, because its dependents may overlap those too.
/// </remarks>
internal sealed class WriteConflictGraph
{
    // The segments are disjoint. Overlapping segments compare as equal, so a search finds one of those that overlap its argument.
    private readonly SortedSet<Segment> _segments = new(Comparer<Segment>.Create(
        static (left, right) => !IsBefore(right.Start, left.End) ? -1 : !IsBefore(left.Start, right.End) ? 1 : 0));

    private readonly Queue<Write> _leavingWrites = new();

    public bool Overlaps(WriteKeys keys) => keys.Intervals.Exists(interval => _segments.Contains(new Segment(interval.Start, interval.End)));

    /// <summary>Adds a write after all others.</summary>
    public void Add(Write write, WriteKeys keys)
    {
        foreach ((byte[] start, byte[] end) in keys.Intervals)
        {
            Segment added = new(start, end);
            while (_segments.TryGetValue(added, out Segment? covered))
            {
                Write owner = covered.Owner!;
                Unassign(covered);
                write.Follow(owner);
                if (IsBefore(covered.Start, start))
                    Assign(new Segment(covered.Start, start), owner);
                if (IsBefore(end, covered.End))
                    Assign(new Segment(end, covered.End), owner);
            }
            Assign(added, write);
        }
    }

    /// <summary>Removes a write that was sent or has failed.</summary>
    public void Remove(Write write)
    {
        write.IsRemoved = true;
        if (!write.IsBlocked)
            _leavingWrites.Enqueue(write);
        while (_leavingWrites.TryDequeue(out Write? leaving))
        {
            leaving.Segments.ForEach(Unassign);
            foreach (Write dependent in leaving.Dependents)
            {
                if (--dependent.BlockerCount > 0)
                    continue;
                if (dependent.IsRemoved)
                    _leavingWrites.Enqueue(dependent);
                else
                    dependent.OnUnblocked?.Invoke();
            }
            leaving.Dependents.Clear();
            leaving.OnLeft?.Invoke();
        }
    }

    private static bool IsBefore(byte[] left, byte[] right) => left.AsSpan().SequenceCompareTo(right) < 0;

    private void Assign(Segment segment, Write owner)
    {
        segment.Owner = owner;
        owner.Segments.Add(segment);
        _segments.Add(segment);
    }

    private void Unassign(Segment segment)
    {
        if (segment.Owner is not null)
            _segments.Remove(segment);
        segment.Owner = null;
    }

    /// <summary>A vertex of the graph.</summary>
    internal sealed class Write
    {
        public bool IsBlocked => BlockerCount > 0;

        /// <summary>Called when the last blocker has left, unless this write was removed first.</summary>
        public Action? OnUnblocked { get; set; }

        /// <summary>Called when this write no longer blocks others.</summary>
        public Action? OnLeft { get; set; }

        public bool IsRemoved { get; set; }

        public int BlockerCount { get; set; }

        public List<Write> Dependents { get; } = [];

        public List<Segment> Segments { get; } = new(capacity: 1);

        /// <summary>Makes this write depend on one that is still in the graph.</summary>
        public void Follow(Write earlier)
        {
            if (earlier == this || (earlier.Dependents is [.., var last] && last == this))
                return;
            earlier.Dependents.Add(this);
            BlockerCount++;
        }
    }

    /// <summary>A range of keys, and the last write that has them.</summary>
    internal sealed class Segment(byte[] start, byte[] end)
    {
        public byte[] Start => start;

        public byte[] End => end;

        public Write? Owner { get; set; }
    }
}
