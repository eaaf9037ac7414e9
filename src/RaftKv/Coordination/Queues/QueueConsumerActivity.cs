namespace RaftKv.Coordination;

/// <summary>What the consumers of a queue are doing.</summary>
/// <param name="ConsumerCount">The replicas that have a handler, or the number of waiting consumers if that is greater.</param>
/// <param name="RunningCount">The items that consumers hold.</param>
/// <param name="OverdueCount">The running items for which <see cref="QueueItemInfo.IsOverdue"/> is true.</param>
/// <param name="YoungestAttemptAge">For how long the most recent of the running attempts has run.</param>
/// <param name="FailingCount">The items that are still retried after five or more attempts. Only the head of a long queue is read.</param>
internal sealed record QueueConsumerActivity(int ConsumerCount, long RunningCount, long OverdueCount, TimeSpan? YoungestAttemptAge, int FailingCount);
