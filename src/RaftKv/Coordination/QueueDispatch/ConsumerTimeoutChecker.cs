using RaftKv.Transactions;
using static RaftKv.Coordination.ConsumerWaitList;

namespace RaftKv.Coordination;

/// <summary>Ends a consumer's wait only if no item was ready at some time after its timeout. Only the dispatcher's loop uses it.</summary>
internal sealed class ConsumerTimeoutChecker(
    QueueContext context, QueueKeyLayout keyLayout, QueueHeadView view, ConsumerWaitList consumers, ConsumerPresenceKey waiterKey)
{
    public async ValueTask CheckAsync(WaitingConsumer[] expiredConsumers)
    {
        WaitingConsumer[] caughtUpConsumers = Array.FindAll(expiredConsumers, static consumer => consumer.HasViewCaughtUpSinceTimeout);
        if (caughtUpConsumers.Length == 0)
        {
            if (await FindRevisionWithUnclaimedItemAsync().InPlace() is { } revision && view.SyncedRevision < revision)
            {
                await view.CatchUpAsync(view.SyncedRevision + 1).InPlace();
                bool hasCaughtUp = view.SyncedRevision == 0 || view.SyncedRevision >= revision;
                Array.ForEach(expiredConsumers, consumer => consumer.HasViewCaughtUpSinceTimeout = hasCaughtUp);
                return;
            }
            caughtUpConsumers = expiredConsumers;
        }
        if (caughtUpConsumers.Length == consumers.Count)
            await waiterKey.DeleteAsync().InPlace();
        Array.ForEach(caughtUpConsumers, consumer => consumers.Complete(consumer, claimedItem: null));
    }

    // A watch does not report that nothing has changed. The counts show whether it may have an item to report.
    private async ValueTask<long?> FindRevisionWithUnclaimedItemAsync()
    {
        RangeOptions countOnlyOptions = new() { CountOnly = true };
        KeyRange[] ranges = [keyLayout.Items.AllKeys, keyLayout.Claims.AllKeys, keyLayout.PausedKey];
        TransactionResult result = await context.Store.TransactAsync(
            Transaction.Always([.. ranges.Select(range => Operation.Range(range, countOnlyOptions))])).InPlace();
        long[] counts = [.. result.Results.Select(static count => ((RangeResult)count).Count)];
        return counts[0] > counts[1] && counts[2] == 0 ? result.Revision : null;
    }
}
