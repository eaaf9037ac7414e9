using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>Detects that a holder's key was deleted or detached from its lease, while the lease is still valid.</summary>
internal static class KeyLossMonitor
{
    // The key is watched only after this time. Most holds end sooner, and so need neither a read nor a watch.
    private static readonly TimeSpan WatchStartDelay = TimeSpan.FromMilliseconds(100);

    private static readonly RangeOptions LocalRead = new() { Serializable = true };

    public static bool IsWatchDue(WaitQueueEntry hold, TimeProvider timeProvider) =>
        hold is { IsKeyWatched: false, AcquiredAt: { } acquiredAt } && timeProvider.GetElapsedTime(acquiredAt) >= WatchStartDelay;

    /// <summary>Reads the key once. A watch alone reports nothing while its member is partitioned, or while the thread pool is blocked.</summary>
    public static async ValueTask CheckOwnershipAsync(WaitQueueEntry hold)
    {
        try
        {
            // A lagging member completes renewals, but no linearizable read. Its own state shows a deletion that it has applied.
            if (hold.LastOwnershipCheck is { IsCompletedSuccessfully: false })
                await ReadRevisionIfOwnedAsync(hold, LocalRead).InPlace();
            await (hold.LastOwnershipCheck = ReadRevisionIfOwnedAsync(hold).AsTaskInPlace()).InPlace();
        }
        catch (Exception failure) when (IsRequestFailure(failure))
        {
            // The next keep-alive checks again. If none succeeds, the hold expires.
        }
    }

    /// <summary>Watches the key until the hold ends. The caller has set <see cref="WaitQueueEntry.IsKeyWatched"/>.</summary>
    public static async Task WatchAsync(WaitQueueEntry hold, TimeProvider timeProvider)
    {
        TraceSuppressor.Suppress();
        try
        {
            Func<ValueTask<long?>> readKey = () => ReadRevisionIfOwnedAsync(hold);
            KeyRange key = KeyRange.Single(hold.Key);
            while (await CoordinationRules.RetryTransientFailuresAsync(readKey, timeProvider, hold.EndedToken).InPlace() is { } revision)
                await KeyChangeWaiter.WaitForChangeAsync(hold.Store, key, revision, onlyDeletes: false, hold.EndedToken).InPlace();
        }
        catch (Exception failure) when (TransientFailureClassifier.IsDecoratorFailure(failure))
        {
            // If the hold lasts that long, the lease pool starts the watch again.
            await InPlaceTask.Delay(RetryBackoff.DelayMax, timeProvider).InPlace();
            hold.IsKeyWatched = false;
        }
        catch (Exception failure) when (IsRequestFailure(failure))
        {
            // The hold has ended, or the store rejects the watch. Without a watch, the key is still checked after each keep-alive.
        }
    }

    // Returns the revision at which the key was intact, or null if it is not.
    private static async ValueTask<long?> ReadRevisionIfOwnedAsync(WaitQueueEntry hold, RangeOptions? options = null)
    {
        RangeResult rangeResult = await hold.Store.RangeAsync(KeyRange.Single(hold.Key), options, hold.EndedToken).InPlace();
        if (rangeResult.Items is [var pair] && pair.CreateRevision == hold.CreateRevision && pair.Lease == hold.Lease.Id)
            return rangeResult.Revision;
        // A client's serializable read can reach a member that has not applied the key yet.
        bool mayPrecedeKey = options == LocalRead && rangeResult.Revision < hold.CreateRevision;
        if (!hold.IsHolderDeletingKey && !mayPrecedeKey)
            hold.MarkLost();
        return null;
    }

    private static bool IsRequestFailure(Exception failure) =>
        failure is OperationCanceledException || TransientFailureClassifier.IsRequestFailure(failure);
}
