using System.Numerics;

namespace RaftKv.Coordination;

/// <summary>Chooses the items that the next claim tries. Only the dispatcher's loop uses it.</summary>
/// <remarks>
/// A process leaves one item to each process that has waited longer, so that a new item does not cost a transaction in every process. If the first
/// item stays ready, those processes may have crashed. Each further takeover delay then doubles the number of processes that try that item.
/// </remarks>
internal sealed class ClaimCandidateSelector(
    QueueContext context, QueueHeadView view, QueueItemClaimer claimer, ConsumerPresenceKey waiterKey, QueueHandlerPolicy? policy)
{
    // This many of the waiting processes race for the first item. So one or two crashed processes delay nothing.
    private const int CompetingProcessesMax = 3;

    private static readonly TimeSpan UnclaimedItemTakeoverDelay = TimeSpan.FromMilliseconds(125);

    private (string? Id, long Since) _firstReadyItem;

    public async ValueTask<(List<ReadyQueueItem> Items, TimeSpan? TimeUntilTakeover)> SelectAsync(
        int consumerCount, int batchSizeMax, bool mayYieldToOlderWaiters)
    {
        int olderWaiterCount = mayYieldToOlderWaiters && waiterKey.Exists && waiterKey.OlderConsumerCount >= CompetingProcessesMax
            ? (int)waiterKey.OlderConsumerCount
            : 0;
        int candidateCount = Math.Max(1, consumerCount * Math.Min(claimer.CandidatesPerConsumer, batchSizeMax));
        List<ReadyQueueItem> items = await view.FindReadyItemsAsync(
            olderWaiterCount + candidateCount, batchSizeMax, policy is null ? null : policy.Accepts).InPlace();
        if (view.IsQueuePaused || items.Count == 0)
            return ([], null);
        if (policy is not null && items.Find(QueueHandlerPolicy.MayHaveCausedCrash) is { } crashSuspectItem)
            items.RemoveAll(item => item != crashSuspectItem && QueueHandlerPolicy.MayHaveCausedCrash(item));
        if (olderWaiterCount == 0)
            return (items, null);
        if (_firstReadyItem.Id != items[0].Id)
            _firstReadyItem = (items[0].Id, context.TimeProvider.GetTimestamp());
        TimeSpan remainingTime =
            (UnclaimedItemTakeoverDelay * BitOperations.Log2((uint)olderWaiterCount)) - context.TimeProvider.GetElapsedTime(_firstReadyItem.Since);
        return remainingTime > TimeSpan.Zero ? ([.. items.Skip(olderWaiterCount)], remainingTime) : ([.. items.Take(candidateCount)], null);
    }
}
