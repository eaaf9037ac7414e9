namespace RaftKv.Coordination;

/// <summary>One page of the result of <see cref="Queues.ListItemsAsync"/> or <see cref="Queues.ListGroupItemsAsync"/>.</summary>
public sealed class QueueItemPage
{
    internal QueueItemPage(IReadOnlyList<QueueItemInfo> items, string? next) => (Items, Next) = (items, next);

    /// <summary>The items, in the order of their IDs.</summary>
    public IReadOnlyList<QueueItemInfo> Items { get; }

    /// <summary>The value to pass as <c>after</c> for the next page, or null if this is the last page.</summary>
    public string? Next { get; }
}
