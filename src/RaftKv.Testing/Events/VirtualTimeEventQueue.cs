namespace RaftKv.Testing.World;

/// <summary>The pending events, ordered by virtual time. Events at the same time run in the order in which they were scheduled.</summary>
internal sealed class VirtualTimeEventQueue
{
    // A 4-ary heap is half as deep as a binary one, and siblings share a cache line.
    private const int HeapArity = 4;

    private ScheduledEvent[] _heap = new ScheduledEvent[256];
    private long _tieBreakSequence;
    private int? _ownerThreadId;
    private volatile string? _foreignCallStack;

    public long NowMicros { get; private set; }

    public int Count { get; private set; }

    /// <summary>Fails the run if any other thread schedules an event from now on, because the seed could not repeat that.</summary>
    public void BindToCurrentThread() => _ownerThreadId = Environment.CurrentManagedThreadId;

    public void ScheduleAfter(long delayMicros, Action action)
    {
        if (_ownerThreadId is { } owner && owner != Environment.CurrentManagedThreadId)
        {
            _foreignCallStack ??= Environment.StackTrace;
            return;
        }
        if (Count == _heap.Length)
            Array.Resize(ref _heap, Count * 2);
        ScheduledEvent entry = new(NowMicros + delayMicros, _tieBreakSequence++, action);
        int index = Count++;
        for (int parent; index > 0 && entry.IsBefore(_heap[parent = (index - 1) / HeapArity]); index = parent)
            _heap[index] = _heap[parent];
        _heap[index] = entry;
    }

    /// <summary>Advances the time to the next event and runs it. Returns false if there is none.</summary>
    public bool RunNext()
    {
        if (_foreignCallStack is { } stack)
            throw new InvalidOperationException($"An event was scheduled from another thread than the simulation's:\n{stack}");
        if (Count == 0)
            return false;
        ScheduledEvent nextEvent = _heap[0];
        ScheduledEvent lastEvent = _heap[--Count];
        _heap[Count] = default;
        if (Count > 0)
            SiftDown(lastEvent);
        NowMicros = nextEvent.DueMicros;
        nextEvent.Callback();
        return true;
    }

    private void SiftDown(ScheduledEvent entry)
    {
        int index = 0;
        while ((index * HeapArity) + 1 is var child && child < Count)
        {
            int earliestChild = child;
            for (int sibling = child + 1; sibling < Math.Min(child + HeapArity, Count); sibling++)
            {
                if (_heap[sibling].IsBefore(_heap[earliestChild]))
                    earliestChild = sibling;
            }
            if (!_heap[earliestChild].IsBefore(entry))
                break;
            _heap[index] = _heap[earliestChild];
            index = earliestChild;
        }
        _heap[index] = entry;
    }

    private readonly struct ScheduledEvent(long micros, long sequence, Action action)
    {
        public readonly long DueMicros = micros;
        public readonly Action Callback = action;
        private readonly long _tieBreakSequence = sequence;

        public bool IsBefore(in ScheduledEvent other) =>
            DueMicros < other.DueMicros || (DueMicros == other.DueMicros && _tieBreakSequence < other._tieBreakSequence);
    }
}
