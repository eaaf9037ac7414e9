using System.Numerics;

namespace RaftKv.Coordination;

/// <summary>Chooses the items that the next claim tries. Only the dispatcher's loop uses it.</summary>
/// <remarks>
/// A process leaves one item to each process that has waited longer, so that a new item does not cost a transaction in every process. If the first
/// item stays ready, those processes may have crashed. Each further takeover delay then doubles the number of processes that try that item.
/// </remarks>
internal sealed class ClaimCandidateSelector(
    QueueContext context, QueueHeadView view, QueueItemClaimer claimer, ConsumerPresenceKey waiterKey, QueueItemFilter filter)
{
    // This many of the waiting processes race for the first item. So one or two crashed processes delay nothing.
    private const int CompetingProcessesMax = 3;

    private static readonly TimeSpan UnclaimedItemTakeoverDelay = TimeSpan.FromMilliseconds(125);

    private readonly HashSet<string?> _completingKeys = [];
    private (string? Id, long Since) _firstReadyItem;

    public async ValueTask<(List<ReadyQueueItem> Items, TimeSpan? TimeUntilTakeover)> SelectAsync(
        List<ConsumerWaitList.WaitingConsumer> consumers, int batchSizeMax, bool mayYieldToOlderWaiters)
    {
        int olderWaiterCount = mayYieldToOlderWaiters && waiterKey.Exists && waiterKey.OlderConsumerCount >= CompetingProcessesMax
            ? (int)waiterKey.OlderConsumerCount
            : 0;
        int candidateCount = Math.Max(1, consumers.Count * Math.Min(claimer.CandidatesPerConsumer, batchSizeMax));
        _completingKeys.Clear();
        foreach (ConsumerWaitList.WaitingConsumer consumer in consumers)
            _completingKeys.Add(consumer.Completion?.ItemId is { } id ? ExclusionKeyOf(id) : null);
        List<ReadyQueueItem> items = await view.FindReadyItemsAsync(olderWaiterCount + candidateCount, batchSizeMax, IsCandidate).InPlace();
        if (view.IsQueuePaused || items.Count == 0)
            return ([], null);
        if (items.Find(filter.MayHaveCausedCrash) is { } crashSuspectItem)
            items.RemoveAll(item => item != crashSuspectItem && filter.MayHaveCausedCrash(item));
        // A requeued dead letter, or a watch that lags, can make two items of a group look ready.
        if (items.Exists(static item => item.Ticket is not null))
            items = [.. items.DistinctBy(static item => ExclusionKeyOf(item.Id))];
        if (olderWaiterCount == 0)
            return (items, null);
        if (_firstReadyItem.Id != items[0].Id)
            _firstReadyItem = (items[0].Id, context.TimeProvider.GetTimestamp());
        TimeSpan remainingTime =
            (UnclaimedItemTakeoverDelay * BitOperations.Log2((uint)olderWaiterCount)) - context.TimeProvider.GetElapsedTime(_firstReadyItem.Since);
        return remainingTime > TimeSpan.Zero ? ([.. items.Skip(olderWaiterCount)], remainingTime) : ([.. items.Take(candidateCount)], null);
    }

    // The claims and completions of items with the same result write the same key. An escaped group cannot be taken for an ID because of the slash.
    private static string ExclusionKeyOf(string id) => QueueItemIdCodec.HasGroup(id) ? $"/{QueueItemIdCodec.EscapedGroupOf(id)}" : id;

    // A watch that lags behind a page read can bring back an item that this process has claimed. A transaction that both completed and claimed that
    // item would write its keys twice, and be rejected.
    private bool IsCandidate(ReadyQueueItem item) => !_completingKeys.Contains(ExclusionKeyOf(item.Id)) && filter.Accepts(item);
}
