using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Takes the items of one queue through a dispatcher. It is thread-safe.</summary>
internal sealed class QueueConsumer(QueueDispatcher dispatcher)
{
    private static readonly ReadOptions LocalReadOptions = new() { Serializable = true };

    public QueueDispatcher Dispatcher => dispatcher;

    public QueueContext Context => dispatcher.Context;

    public QueueKeyLayout KeyLayout => dispatcher.KeyLayout;

    public long CreatedAt { get; } = dispatcher.Context.TimeProvider.GetTimestamp();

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
            if (await LoadItemAsync(claimedItem, options as TakeOptions).InPlace() is { } item)
                return (item, false);
            completion = null;
        }
    }

    /// <summary>Gives back an item that the handler cannot read, if another replica has not tried it yet. The attempt is not counted.</summary>
    /// <returns>False if every replica has failed to read the item. The caller then still holds it.</returns>
    public async ValueTask<bool> TryRequeueUnreadableItemAsync(QueueItem item)
    {
        string unreadableMarkerKey = KeyLayout.Attempts.KeyText(item.Id + QueueKeyLayout.UnreadableByHandlersKeySuffix);
        Transaction readTransaction = Transaction.Always(Operation.Get(unreadableMarkerKey), Operation.Range(KeyLayout.HandlerPresenceKeys.AllKeys));
        RangeResult[] rangeResults = [.. (await Context.Store.TransactAsync(readTransaction).InPlace()).Results.Cast<RangeResult>()];
        string[] handlerIds = [.. rangeResults[1].Items.Select(KeyLayout.HandlerPresenceKeys.IdOf).Where(QueueItemIdCodec.IsValid)];
        string[] failedHandlerIds =
            [.. rangeResults[0].Items.SelectMany(static pair => pair.LenientValueText.Split('\n'))
                .Append(Dispatcher.HandlerId).Intersect(handlerIds)];
        item.ExtraWritesOnRequeue = [Operation.Put(unreadableMarkerKey, string.Join('\n', failedHandlerIds))];
        if (failedHandlerIds.Length == handlerIds.Length)
            return false;
        Dispatcher.Filter.SkipUnreadableItem(item.Id);
        await item.ReleaseUncountedAsync().InPlace();
        return true;
    }

    // Returns null if the item was canceled meanwhile. Values are read apart from the claims, so that large ones do not exceed a response's limit.
    private async ValueTask<QueueItem?> LoadItemAsync(ClaimedItem claimedItem, TakeOptions? options)
    {
        (IKeyValueStore store, string id, QueueItem? item) = (Context.Store, claimedItem.Item.Id, null);
        try
        {
            // A value never changes, so any member that has the value may serve it.
            byte[] key = KeyLayout.ValuesOf(id).Key(id);
            if ((await store.GetAsync(key, LocalReadOptions).InPlace() ?? await store.GetAsync(key).InPlace()) is not { } pair)
            {
                // Someone may have deleted only the value, and the ticket would then be claimed forever.
                if (claimedItem.Item.Ticket is not null)
                    await store.TryCommitAsync(Transaction.Always(KeyLayout.Groups.OperationsToCancel(id))).InPlace();
                return null;
            }
            KeyValue? tracePair = Dispatcher.Options.ReadsTraceContext && QueueTracing.HasListeners
                ? await store.GetAsync(KeyLayout.TraceContextKey(id), StoreContext.Of(store).IsEmbedded ? LocalReadOptions : null).InPlace()
                : null;
            item = new QueueItem(Context, KeyLayout, Dispatcher.Resolver, claimedItem, pair.Value, options)
            {
                TraceContext = tracePair?.LenientValueText,
                Successor = claimedItem.Item.Ticket is { IsDetached: false } ? await Dispatcher.Backlogs.FindSuccessorAsync(id).InPlace() : null,
            };
            if (Dispatcher.Filter.MayHaveCausedCrash(claimedItem.Item))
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
        // The filter may now accept the next suspect item.
        Dispatcher.Wake();
    }
}
