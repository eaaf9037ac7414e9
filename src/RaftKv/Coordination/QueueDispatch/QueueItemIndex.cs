namespace RaftKv.Coordination;

/// <summary>The ready and the delayed items that one process knows, in the order in which it needs them. Not thread-safe.</summary>
internal sealed class QueueItemIndex
{
    private const int DelayedMax = 32_768;

    private readonly Dictionary<string, ReadyItem> _ready = [];
    private readonly Dictionary<string, DelayedItem> _delayed = [];

    // The earliest of the delays that were dropped to stay within DelayedMax.
    private DateTimeOffset _earliestEvictedCheckAt = DateTimeOffset.MaxValue;

    public SortedSet<ReadyItem> Ready { get; } = new(ReadyItem.SortKeyComparer);

    public SortedSet<DelayedItem> Delayed { get; } = new(DelayedItem.CheckTimeComparer);

    /// <summary>Whether a dropped delay is the next to end, so that the queue must be read again.</summary>
    public bool IsNextDelayedItemEvicted => _earliestEvictedCheckAt < (Delayed.Min?.CheckAt ?? DateTimeOffset.MaxValue);

    public void Set(ReadyItem item)
    {
        Remove(item.Id);
        _ready.Add(item.Id, item);
        Ready.Add(item);
    }

    public void Set(DelayedItem item)
    {
        Remove(item.Id);
        _delayed.Add(item.Id, item);
        Delayed.Add(item);
        if (Delayed.Count > DelayedMax && Delayed.Max is { } last)
        {
            _earliestEvictedCheckAt = last.CheckAt < _earliestEvictedCheckAt ? last.CheckAt : _earliestEvictedCheckAt;
            Remove(last.Id);
        }
    }

    public void Remove(string id)
    {
        if (_ready.Remove(id, out ReadyItem? ready))
            Ready.Remove(ready);
        else if (_delayed.Remove(id, out DelayedItem? delayed))
            Delayed.Remove(delayed);
    }
}
