using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Takes the items of one queue through a dispatcher. It is thread-safe.</summary>
internal sealed class QueueConsumer(QueueContext context, QueueKeys keys, QueueHandlerPolicy? policy)
{
    private static readonly ReadOptions LocalRead = new() { Serializable = true };

    public QueueDispatcher Dispatcher { get; } = new(context, keys, policy);

    /// <returns>IsClosed is true if the dispatcher has ended. Otherwise the item is null only if the time is up.</returns>
    public async ValueTask<(QueueItem? Item, bool IsClosed)> TakeAsync(
        WaitOptions options, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (Dispatcher.Consumers.TryWait(options, deadline, cancellationToken) is not { } waiting)
                return (null, true);
            if (await waiting.InPlace() is not { } claimed)
                return (null, false);
            if (await LoadItemAsync(claimed, (options as TakeOptions)?.AttemptsMax).InPlace() is { } item)
                return (item, false);
        }
    }

    /// <summary>Gives back an item that the handler cannot read, if another replica has not tried it yet. The attempt is not counted.</summary>
    /// <returns>False if every replica has failed to read the item. The caller then still holds it.</returns>
    public async ValueTask<bool> TryReturnUnreadableAsync(QueueItem item)
    {
        string unreadableMarkerKey = keys.Attempts.KeyText(item.Id + QueueKeys.UnreadableSuffix);
        Transaction read = Transaction.Always(
            Operation.Get(unreadableMarkerKey), Operation.Range(keys.Handlers.All), Operation.Range(keys.LegacyConsumers));
        RangeResult[] found = [.. (await context.Store.TransactAsync(read).InPlace()).Results.Cast<RangeResult>()];
        string[] handlers = [.. found[1].Items.Select(keys.Handlers.IdOf).Where(QueueItemId.IsValid)];
        string[] failedHandlers =
            [.. found[0].Items.SelectMany(static pair => pair.ValueText.Split('\n')).Append(Dispatcher.HandlerId).Intersect(handlers)];
        item.WriteOnReturn = Operation.Put(unreadableMarkerKey, string.Join('\n', failedHandlers));
        if (failedHandlers.Length == handlers.Length && !found[2].Items.Any(LockKeyMatcher.Matches))
            return false;
        policy!.Skip(item.Id);
        await item.ReturnAsync().InPlace();
        return true;
    }

    // Returns null if the item was canceled meanwhile. Values are read apart from the claims, so that large ones do not exceed a response's limit.
    private async ValueTask<QueueItem?> LoadItemAsync(ClaimedItem claimed, int? attemptsMax)
    {
        (IKeyValueStore store, string id, QueueItem? item) = (context.Store, claimed.Item.Id, null);
        try
        {
            // A value never changes, so any member that has the value may serve it.
            byte[] key = keys.Items.Key(id);
            if ((await store.GetAsync(key, LocalRead).InPlace() ?? await store.GetAsync(key).InPlace()) is not { } pair)
                return null;
            KeyValue? tracePair = policy is not null && QueueTracing.HasListeners
                ? await store.GetAsync(keys.Attempts.Key(id + QueueKeys.TraceSuffix), StoreEnvironment.IsEmbedded(store) ? LocalRead : null).InPlace()
                : null;
            item = new QueueItem(context, keys, claimed, pair.Value, attemptsMax) { TraceContext = tracePair?.ValueText };
            if (policy is null || QueueHandlerPolicy.MayHaveCausedCrash(claimed.Item))
                _ = NotifyWhenReleasedAsync(item);
            return item;
        }
        finally
        {
            if (item is null)
                await claimed.Claim.ReleaseAsync(needsOutcome: false).InPlace();
        }
    }

    private async Task NotifyWhenReleasedAsync(QueueItem item)
    {
        await item.WaitEntry.Released.InPlace();
        // A handler's policy may now accept the next suspect item.
        if (policy is not null)
            Dispatcher.Wake();
        else if (!item.IsCompleted)
            Dispatcher.Invalidate();
    }
}
