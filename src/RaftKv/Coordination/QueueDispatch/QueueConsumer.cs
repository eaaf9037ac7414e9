using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Takes the items of one queue through a dispatcher. It is thread-safe.</summary>
internal sealed class QueueConsumer(QueueContext context, QueueKeyLayout keyLayout, QueueHandlerPolicy? policy)
{
    private static readonly ReadOptions LocalReadOptions = new() { Serializable = true };

    public QueueDispatcher Dispatcher { get; } =
        policy is null ? new OnDemandQueueDispatcher(context, keyLayout) : new HostedQueueDispatcher(context, keyLayout, policy);

    public QueueContext Context => context;

    public QueueKeyLayout KeyLayout => keyLayout;

    public long CreatedAt { get; } = context.TimeProvider.GetTimestamp();

    /// <returns>
    /// IsClosed is true if the dispatcher has ended. Otherwise the item is null only if the time is up, or if a completion that gates the claim has
    /// not succeeded.
    /// </returns>
    public async ValueTask<(QueueItem? Item, bool IsClosed)> TakeAsync(
        WaitOptions options, WaitDeadline deadline, OfferedCompletion? completion, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (Dispatcher.Consumers.WaitForItemUnlessClosed(options, deadline, completion, cancellationToken) is not { } claimTask)
                return (null, true);
            if (await claimTask.InPlace() is not { } claimedItem)
                return (null, false);
            if (await LoadItemAsync(claimedItem, (options as TakeOptions)?.AttemptsMax).InPlace() is { } item)
                return (item, false);
            completion = null;
        }
    }

    /// <summary>Gives back an item that the handler cannot read, if another replica has not tried it yet. The attempt is not counted.</summary>
    /// <returns>False if every replica has failed to read the item. The caller then still holds it.</returns>
    public async ValueTask<bool> TryRequeueUnreadableItemAsync(QueueItem item)
    {
        string unreadableMarkerKey = keyLayout.Attempts.KeyText(item.Id + QueueKeyLayout.UnreadableByHandlersKeySuffix);
        Transaction readTransaction = Transaction.Always(
            Operation.Get(unreadableMarkerKey), Operation.Range(keyLayout.HandlerPresenceKeys.AllKeys),
            Operation.Range(keyLayout.LegacyConsumersRange));
        RangeResult[] rangeResults = [.. (await context.Store.TransactAsync(readTransaction).InPlace()).Results.Cast<RangeResult>()];
        string[] handlerIds = [.. rangeResults[1].Items.Select(keyLayout.HandlerPresenceKeys.IdOf).Where(QueueItemIdCodec.IsValid)];
        string[] failedHandlerIds =
            [.. rangeResults[0].Items.SelectMany(static pair => pair.ValueText.Split('\n')).Append(Dispatcher.HandlerId).Intersect(handlerIds)];
        item.ExtraWritesOnRequeue = [Operation.Put(unreadableMarkerKey, string.Join('\n', failedHandlerIds))];
        if (failedHandlerIds.Length == handlerIds.Length && !rangeResults[2].Items.Any(LockKeyMatcher.Matches))
            return false;
        policy!.SkipUnreadableItem(item.Id);
        await item.ReleaseUncountedAsync().InPlace();
        return true;
    }

    // Returns null if the item was canceled meanwhile. Values are read apart from the claims, so that large ones do not exceed a response's limit.
    private async ValueTask<QueueItem?> LoadItemAsync(ClaimedItem claimedItem, int? attemptsMax)
    {
        (IKeyValueStore store, string id, QueueItem? item) = (context.Store, claimedItem.Item.Id, null);
        try
        {
            // A value never changes, so any member that has the value may serve it.
            byte[] key = keyLayout.Items.Key(id);
            if ((await store.GetAsync(key, LocalReadOptions).InPlace() ?? await store.GetAsync(key).InPlace()) is not { } pair)
                return null;
            KeyValue? tracePair = policy is not null && QueueTracing.HasListeners
                ? await store.GetAsync(
                    keyLayout.Attempts.Key(id + QueueKeyLayout.TraceContextKeySuffix),
                    StoreEnvironment.IsEmbedded(store) ? LocalReadOptions : null).InPlace()
                : null;
            item = new QueueItem(context, keyLayout, Dispatcher.Resolver, claimedItem, pair.Value, attemptsMax)
            {
                TraceContext = tracePair?.ValueText,
            };
            if (policy is not null && QueueHandlerPolicy.MayHaveCausedCrash(claimedItem.Item))
                _ = NotifyWhenReleasedAsync(item);
            return item;
        }
        finally
        {
            if (item is null)
                await Dispatcher.Resolver.ReleaseAsync(claimedItem, claimedItem.Item.Attempts!.Value).InPlace();
        }
    }

    private async Task NotifyWhenReleasedAsync(QueueItem item)
    {
        await item.WaitEntry.ReleasedTask.InPlace();
        // A handler's policy may now accept the next suspect item.
        Dispatcher.Wake();
    }
}
