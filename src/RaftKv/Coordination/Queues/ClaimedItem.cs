namespace RaftKv.Coordination;

/// <summary>An item and this process's claim on it.</summary>
internal sealed record ClaimedItem(ReadyQueueItem Item, WaitQueueEntry Claim);
