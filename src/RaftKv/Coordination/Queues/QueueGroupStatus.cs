namespace RaftKv.Coordination;

/// <summary>The state of one group of a queue, and how far it is behind.</summary>
public sealed class QueueGroupStatus
{
    internal QueueGroupStatus(QueueItemInfo? firstItem, bool isBlocked, long depth, long skippedItems) =>
        (FirstItem, IsBlocked, Depth, SkippedItems) = (firstItem, isBlocked, depth, skippedItems);

    /// <summary>The item that all others wait for, with its state and its last reason. Null if <see cref="Depth"/> is 0.</summary>
    public QueueItemInfo? FirstItem { get; }

    /// <summary>Whether the first item has failed, and is retried or a dead letter. A postponement is no failure.</summary>
    public bool IsBlocked { get; }

    /// <summary>The number of items in the group's order: the first item, even if it is a dead letter, and those behind it.</summary>
    public long Depth { get; }

    /// <summary>The number of dead letters without which the group has continued. A requeued one counts until it is completed.</summary>
    public long SkippedItems { get; }

    /// <summary>Returns the main figures as text, for logs.</summary>
    public override string ToString() => $"State = {FirstItem?.State.ToString() ?? "Empty"}, IsBlocked = {IsBlocked}, Depth = {Depth}";
}
