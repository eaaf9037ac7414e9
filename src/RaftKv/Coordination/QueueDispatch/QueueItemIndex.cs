namespace RaftKv.Coordination;

/// <summary>The ready and the delayed items that one process knows, in the order in which it needs them. Not thread-safe.</summary>
internal sealed class QueueItemIndex
{
    private const int DelayedItemsMax = 32_768;

    private readonly Dictionary<string, ReadyQueueItem> _readyItemsById = [];
    private readonly Dictionary<string, DelayedItem> _delayedItemsById = [];

    // Ready items whose group is running. They are few, because a group has one ticket, apart from requeued dead letters.
    private readonly Dictionary<string, HashSet<string>> _heldBackIdsByGroup = [];

    // The earliest of the delays that were dropped to stay within DelayedItemsMax.
    private DateTimeOffset _earliestEvictedCheckAt = DateTimeOffset.MaxValue;

    public SortedSet<ReadyQueueItem> ReadyItems { get; } = new(ReadyQueueItem.RankComparer);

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

    /// <summary>Sets an item aside until its group has stopped running.</summary>
    public void HoldBack(string id)
    {
        Remove(id);
        string group = QueueItemIdCodec.EscapedGroupOf(id);
        _heldBackIdsByGroup.TryAdd(group, []);
        _heldBackIdsByGroup[group].Add(id);
    }

    /// <summary>Forgets the items that were held back for an escaped group, and returns their IDs.</summary>
    public IEnumerable<string> TakeHeldBack(string group) => _heldBackIdsByGroup.Remove(group, out HashSet<string>? ids) ? ids : [];

    public void Remove(string id)
    {
        if (_heldBackIdsByGroup.Count > 0 && QueueItemIdCodec.HasGroup(id) && QueueItemIdCodec.EscapedGroupOf(id) is var group
            && _heldBackIdsByGroup.TryGetValue(group, out HashSet<string>? ids) && ids.Remove(id) && ids.Count == 0)
            _heldBackIdsByGroup.Remove(group);
        if (_readyItemsById.Remove(id, out ReadyQueueItem? readyItem))
            ReadyItems.Remove(readyItem);
        else if (_delayedItemsById.Remove(id, out DelayedItem? delayedItem))
            DelayedItems.Remove(delayedItem);
    }
}
