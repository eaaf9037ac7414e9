namespace RaftKv.Coordination;

/// <summary>What the consumers of a queue are doing.</summary>
/// <param name="Consumers">The replicas that have a handler, or the number of waiting consumers if that is greater.</param>
/// <param name="HasLegacyConsumers">Whether a consumer of an earlier release waits or holds an item. Such a consumer ignores a pause.</param>
/// <param name="Running">The items that consumers hold.</param>
/// <param name="Overdue">The running items for which <see cref="QueueItemInfo.IsOverdue"/> is true.</param>
/// <param name="OldestStart">When the oldest running attempt began.</param>
/// <param name="Failing">The items that are still retried after five or more attempts. Only the head of a long queue is read.</param>
internal sealed record QueueActivity(int Consumers, bool HasLegacyConsumers, long Running, long Overdue, DateTimeOffset? OldestStart, int Failing);
