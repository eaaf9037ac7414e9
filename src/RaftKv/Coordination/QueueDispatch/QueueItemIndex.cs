namespace RaftKv.Coordination;

/// <summary>The ready and the delayed items that one process knows, in the order in which it needs them. Not thread-safe.</summary>
internal sealed class QueueItemIndex
{
    private const int DelayedItemsMax = 32_768;

    private readonly Dictionary<string, ReadyQueueItem> _readyItemsById = [];
    private readonly Dictionary<string, DelayedItem> _delayedItemsById = [];

    // The earliest of the delays that were dropped to stay within DelayedItemsMax.
    private DateTimeOffset _earliestEvictedCheckAt = DateTimeOffset.MaxValue;

    public SortedSet<ReadyQueueItem> ReadyItems { get; } = new(ReadyQueueItem.SortKeyComparer);

    public SortedSet<DelayedItem> DelayedItems { get; } = new(DelayedItem.CheckTimeComparer);

    /// <summary>Whether a dropped delay is the next to end, so that the queue must be read again.</summary>
    public bool IsNextDelayedItemEvicted => _earliestEvictedCheckAt < (DelayedItems.Min?.DueCheckTime ?? DateTimeOffset.MaxValue);

    public ReadyQueueItem? FindReady(string id) => _readyItemsById.GetValueOrDefault(id);

    public void AddOrReplace(ReadyQueueItem item)
    {
        Remove(item.Id);
        _readyItemsById.Add(item.Id, item);
        ReadyItems.Add(item);
    }

    public void AddOrReplace(DelayedItem item)
    {
        Remove(item.Id);
        _delayedItemsById.Add(item.Id, item);
        DelayedItems.Add(item);
        if (DelayedItems.Count > DelayedItemsMax && DelayedItems.Max is { } latestItem)
        {
            _earliestEvictedCheckAt = latestItem.DueCheckTime < _earliestEvictedCheckAt ? latestItem.DueCheckTime : _earliestEvictedCheckAt;
            Remove(latestItem.Id);
        }
    }

    public void Remove(string id)
    {
        if (_readyItemsById.Remove(id, out ReadyQueueItem? readyItem))
            ReadyItems.Remove(readyItem);
        else if (_delayedItemsById.Remove(id, out DelayedItem? delayedItem))
            DelayedItems.Remove(delayedItem);
    }
}
