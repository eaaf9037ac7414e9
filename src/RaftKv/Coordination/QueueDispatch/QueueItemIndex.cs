namespace RaftKv.Coordination;

/// <summary>The ready and the delayed items that one process knows, in the order in which it needs them. Not thread-safe.</summary>
/// <param name="readyItemsMax">Beyond this many ready items, the last ones are dropped.</param>
internal sealed class QueueItemIndex(int readyItemsMax)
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

    /// <summary>The earliest rank of a ready item that was dropped. From this revision on, the order has gaps.</summary>
    public long FirstEvictedRevision { get; private set; } = long.MaxValue;

    public RequeuedLetterOrder RequeuedLetters { get; } = new();

    public ReadyQueueItem? FindReady(string id) => _readyItemsById.GetValueOrDefault(id);

    public void AddOrReplace(ReadyQueueItem item)
    {
        Remove(item.Id);
        _readyItemsById.Add(item.Id, item);
        ReadyItems.Add(item);
        if (ReadyItems.Count > readyItemsMax && ReadyItems.Max is { IsRankKnown: true } lastItem)
        {
            FirstEvictedRevision = Math.Min(FirstEvictedRevision, lastItem.Rank.Revision);
            Remove(lastItem.Id);
        }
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

    /// <summary>Removes an item that is gone or dead. If it was a requeued dead letter, the next one of its group becomes ready.</summary>
    public void Forget(string id, long revision)
    {
        Remove(id);
        if (RequeuedLetters.Remove(id, revision) is { } nextId)
            AddOrReplace(new ReadyQueueItem(nextId, Attempts: null));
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
