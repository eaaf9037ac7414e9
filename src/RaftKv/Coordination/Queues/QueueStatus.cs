namespace RaftKv.Coordination;

/// <summary>How many items a queue has, and how far its consumers are behind.</summary>
public sealed class QueueStatus
{
    internal QueueStatus(long depth, long ready, long deadLetters, TimeSpan? oldestAge) =>
        (Depth, Ready, DeadLetters, OldestAge) = (depth, ready, deadLetters, oldestAge);

    /// <summary>The number of items that are ready, being processed, delayed or waiting in a group. It excludes dead letters.</summary>
    public long Depth { get; }

    /// <summary>The number of items that a consumer could take now.</summary>
    public long Ready { get; }

    /// <summary>The number of dead letters.</summary>
    public long DeadLetters { get; }

    /// <summary>The time since the first ready item was enqueued, not counting the delay with which it was enqueued.</summary>
    /// <value>Zero if no item is ready, and null if an earlier release enqueued the item. It compares the producer's clock with this one.</value>
    public TimeSpan? OldestAge { get; }

    /// <summary>Like <see cref="OldestAge"/>, but it also covers every item of a group that is not a dead letter.</summary>
    /// <remarks>So it grows while a group is slow or blocked, although no item is ready.</remarks>
    public TimeSpan? OldestWaitingAge { get; internal init; }

    /// <summary>Whether <see cref="Queues.PauseAsync"/> has stopped the deliveries.</summary>
    public bool IsPaused { get; internal init; }

    /// <summary>The number of items that wait behind the first item of their group.</summary>
    public long WaitingInGroups { get; internal init; }

    /// <summary>The number of groups whose first item has failed, and is retried or a dead letter.</summary>
    public long BlockedGroupCount { get; internal init; }

    /// <summary>The blocked groups with the oldest items, at most 100. <see cref="Queues.ListItemsAsync"/> lists all items that block.</summary>
    public IReadOnlyList<BlockedGroup> BlockedGroups { get; internal init; } = [];

    /// <summary>The revision at which the items were counted.</summary>
    internal long Revision { get; init; }

    /// <summary>Returns the main figures as text, for logs.</summary>
    public override string ToString() =>
        $"Depth = {Depth}, Ready = {Ready}, DeadLetters = {DeadLetters}, OldestAge = {OldestAge?.ToString() ?? "unknown"}"
        + (BlockedGroupCount > 0 ? $", BlockedGroupCount = {BlockedGroupCount}" : "");
}
