using System.Runtime.ExceptionServices;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>A local copy of the front of a queue. It reads each key once, and then follows a watch. Only the dispatcher's loop uses it.</summary>
/// <remarks>
/// The copy may be out of date, because every claim is conditional. It must not miss an item, so an item is dropped only on evidence that it is gone
/// or has a claim. The watch then reports the deletion of that claim.
/// </remarks>
internal sealed class QueueHeadView(QueueContext context, QueueKeyLayout keyLayout, WakeSignal wakeSignal, Action<WatchEvent> onConsumerChanged)
    : IDisposable
{
    private const int PageSizeMin = 16;
    private const int PageSizeMax = 512;

    // Beyond this many ready items, new items are not kept, and are read when they are needed.
    private const int ReadyItemsMax = 2048;

    // If the watch is further behind, the queue is read again.
    private static readonly TimeSpan WatchLagMax = TimeSpan.FromMilliseconds(250);

    // The items that consumers of earlier releases hold. Their completions can leave records behind.
    private readonly HashSet<string> _itemsHeldByLegacyConsumers = [];
    private readonly Dictionary<string, ItemChangeFlags> _changeFlagsByItemId = [];
    private BufferedQueueWatcher? _watch;
    private int _pageSize = PageSizeMin;

    // The index has every ready item whose ID sorts before this one.
    private string _firstUnreadId = QueueKeyLayout.KeyFolder.IdRangeStart;

    [Flags]
    private enum ItemChangeFlags
    {
        ItemPut = 1,
        ItemDeleted = 2,
        ClaimPut = 4,
        ClaimDeleted = 8,
    }

    public QueueItemIndex ItemIndex { get; private set; } = new();

    /// <summary>The copy has every change up to this revision. It is 0 until the queue is read.</summary>
    public long SyncedRevision { get; private set; }

    public bool IsQueuePaused { get; private set; }

    /// <summary>The number of changes that the watches have reported so far.</summary>
    public long ChangeCount { get; private set; }

    /// <summary>The number of claims that were read to build the copy. A new copy may have to read as many to find a ready item.</summary>
    public long ReadClaimCount { get; private set; }

    /// <summary>Discards the copy. The next search reads the queue again.</summary>
    public void Reset()
    {
        _watch?.Dispose();
        (_watch, ItemIndex, SyncedRevision, _firstUnreadId, _pageSize) = (null, new(), 0, QueueKeyLayout.KeyFolder.IdRangeStart, PageSizeMin);
        _itemsHeldByLegacyConsumers.Clear();
        ReadClaimCount = 0;
    }

    public void Dispose() => Reset();

    /// <summary>Applies the changes that the watch has reported.</summary>
    public void ApplyWatchedChanges()
    {
        while (_watch?.DequeueBatch() is { } batch)
        {
            foreach (WatchEvent change in batch.Events)
            {
                if (change.Revision != SyncedRevision)
                    ApplyRevisionChanges();
                SyncedRevision = change.Revision;
                ChangeCount++;
                RecordChange(change);
            }
            ApplyRevisionChanges();
        }
        if (_watch is { HasEnded: true } || ItemIndex.IsNextDelayedItemEvicted)
        {
            Exception? failure = _watch?.Failure;
            Reset();
            if (failure is not null)
                ExceptionDispatchInfo.Throw(failure);
        }
    }

    /// <summary>Returns when the copy has reached a revision, or has been discarded.</summary>
    public async ValueTask CatchUpAsync(long revision)
    {
        WaitDeadline deadline = new(context.TimeProvider, WatchLagMax);
        for (ApplyWatchedChanges(); SyncedRevision != 0 && SyncedRevision < revision; ApplyWatchedChanges())
        {
            if (deadline.Remaining is { Ticks: > 0 } remainingTime)
                await wakeSignal.WaitAsync(remainingTime).InPlace();
            else
                Reset();
        }
        // The waits may have consumed a consumer's signal.
        wakeSignal.Set();
    }

    /// <summary>Reads an item again before the next search, because it may have changed and the watch may be behind.</summary>
    public void MarkForReading(string id)
    {
        if (string.CompareOrdinal(id, _firstUnreadId) < 0)
            ItemIndex.AddOrReplace(new ReadyQueueItem(id, Attempts: null));
    }

    /// <summary>Returns the first ready items that a filter accepts, with their attempts.</summary>
    public async ValueTask<List<ReadyQueueItem>> FindReadyItemsAsync(int count, int batchSizeMax, Func<ReadyQueueItem, bool> itemFilter)
    {
        while (true)
        {
            List<ReadyQueueItem> readyItems = [];
            foreach (ReadyQueueItem item in ItemIndex.ReadyItems)
            {
                if (readyItems.Count == count || string.CompareOrdinal(item.SortKey, _firstUnreadId) >= 0)
                    break;
                if (itemFilter(item))
                    readyItems.Add(item);
            }
            if (readyItems.Exists(static item => item.Attempts is null))
                await ReadAttemptRecordsAsync([.. ItemIndex.ReadyItems.Where(static item => item.Attempts is null).Take(batchSizeMax)]).InPlace();
            else if (readyItems.Count < count && _firstUnreadId != QueueKeyLayout.KeyFolder.IdRangeEnd)
                await ReadPageAsync().InPlace();
            else
                return readyItems;
        }
    }

    private void RecordChange(WatchEvent change)
    {
        if (keyLayout.Items.FindId(change.Key.Span) is { } itemId)
        {
            if (change.Current is null or { Version: 1 })
                _changeFlagsByItemId[itemId] =
                    _changeFlagsByItemId.GetValueOrDefault(itemId) | (change.Current is null ? ItemChangeFlags.ItemDeleted : ItemChangeFlags.ItemPut);
        }
        else if (keyLayout.Claims.FindId(change.Key.Span) is { } claimedId)
        {
            _changeFlagsByItemId[claimedId] =
                _changeFlagsByItemId.GetValueOrDefault(claimedId)
                | (change.Current is null ? ItemChangeFlags.ClaimDeleted : ItemChangeFlags.ClaimPut);
            // This process may have read the item since, after it gave the item back.
            if (change.Current is { } claim && !(ItemIndex.FindReady(claimedId)?.AttemptRecordRevision > change.Revision))
                RecordClaim(claimedId, claim);
        }
        else if (change.Key.Span.SequenceEqual(keyLayout.PausedKey.Start.Span))
        {
            IsQueuePaused = change.Current is not null;
        }
        else
        {
            onConsumerChanged(change);
        }
    }

    private void RecordClaim(string id, KeyValue claim)
    {
        ItemIndex.Remove(id);
        if (DelayedItem.FromClaim(id, claim) is { } delayedItem)
            ItemIndex.AddOrReplace(delayedItem);
        else if (claim.Value.IsEmpty && QueueItemClaimRecord.Decode(claim).State == QueueItemState.Running)
            _itemsHeldByLegacyConsumers.Add(id);
    }

    // The changes of one revision are judged together. A deleted claim, for example, makes an item ready unless the item was deleted too.
    private void ApplyRevisionChanges()
    {
        foreach ((string id, ItemChangeFlags changeFlags) in _changeFlagsByItemId)
        {
            if ((changeFlags & ItemChangeFlags.ClaimPut) != 0)
                continue;
            ItemIndex.Remove(id);
            bool hadLegacyClaim = _itemsHeldByLegacyConsumers.Remove(id);
            if (string.CompareOrdinal(id, _firstUnreadId) >= 0
                || (changeFlags == (ItemChangeFlags.ItemDeleted | ItemChangeFlags.ClaimDeleted) && !hadLegacyClaim))
                continue;
            if (changeFlags != ItemChangeFlags.ItemPut)
                ItemIndex.AddOrReplace(new ReadyQueueItem(id, Attempts: null));
            else if (ItemIndex.ReadyItems.Count < ReadyItemsMax)
                ItemIndex.AddOrReplace(ReadyQueueItem.NeverDelivered(id));
            else
                _firstUnreadId = id;
        }
        _changeFlagsByItemId.Clear();
    }

    private async ValueTask ReadPageAsync()
    {
        QueueKeyLayout.KeyFolder[] folders = [keyLayout.Items, keyLayout.Claims, keyLayout.Attempts];
        IEnumerable<Operation> reads = folders.Select(folder => Operation.Range(
            folder.Between(_firstUnreadId, QueueKeyLayout.KeyFolder.IdRangeEnd),
            new RangeOptions { Limit = _pageSize, KeysOnly = folder != keyLayout.Claims }));
        TransactionResult readResult =
            await context.Store.TransactAsync(Transaction.Always([.. reads, Operation.Range(keyLayout.PausedKey)])).InPlace();
        RangeResult[] pages = [.. readResult.Results.Cast<RangeResult>()];
        // Before this ID, the pages have all keys of every item.
        string endId = folders.Zip(
            pages, static (folder, page) => page.More ? QueueKeyLayout.ItemIdOf(folder.IdOf(page.Items[^1])) : QueueKeyLayout.KeyFolder.IdRangeEnd)
            .Min(StringComparer.Ordinal)!;
        HashSet<string> itemIds = [.. pages[0].Items.Select(keyLayout.Items.IdOf)];
        Dictionary<string, KeyValue> claims = pages[1].Items.ToDictionary(keyLayout.Claims.IdOf);
        ReadClaimCount += claims.Count;
        HashSet<string> attemptRecordIds = [.. pages[2].Items.Select(keyLayout.Attempts.IdOf)];
        foreach (string id in itemIds.Union(claims.Keys).Union(attemptRecordIds.Select(QueueKeyLayout.ItemIdOf)))
        {
            if (string.CompareOrdinal(id, endId) >= 0 || !QueueItemIdCodec.IsValid(id))
                continue;
            if (itemIds.Contains(id) && claims.TryGetValue(id, out KeyValue? claim))
                RecordClaim(id, claim);
            else if (itemIds.Contains(id) && !attemptRecordIds.Contains(id) && !attemptRecordIds.Contains(id + QueueKeyLayout.DueDateKeySuffix))
                ItemIndex.AddOrReplace(ReadyQueueItem.NeverDelivered(id));
            else
                ItemIndex.AddOrReplace(new ReadyQueueItem(id, Attempts: null));
        }
        (_firstUnreadId, _pageSize) = (endId, Math.Min(2 * _pageSize, PageSizeMax));
        if (_watch is null)
            (SyncedRevision, IsQueuePaused, _watch) = (
                readResult.Revision, pages[3].Count > 0,
                new BufferedQueueWatcher(context.Store, keyLayout.WatchedRange, readResult.Revision, wakeSignal.Set));
    }

    // Also deletes the keys of items that no longer exist. Earlier releases and manual deletions leave those behind.
    private async ValueTask ReadAttemptRecordsAsync(ReadyQueueItem[] itemsWithUnknownAttempts)
    {
        RangeOptions countOnlyOptions = new() { CountOnly = true };
        Operation[] reads = [.. itemsWithUnknownAttempts.SelectMany(item => (Operation[])
        [
            Operation.Range(keyLayout.Items.SingleKeyRange(item.Id), countOnlyOptions), Operation.Range(keyLayout.Claims.SingleKeyRange(item.Id)),
            Operation.Range(keyLayout.AttemptRecordRange(item.Id)),
        ])];
        TransactionResult readResult = await context.Store.TransactAsync(Transaction.Always(reads)).InPlace();
        List<Operation> cleanupOperations = [];
        foreach (((string id, _, _), RangeResult[] rangeResults) in itemsWithUnknownAttempts.Zip(readResult.Results.Cast<RangeResult>().Chunk(3)))
        {
            ItemIndex.Remove(id);
            KeyValue? attemptRecord = rangeResults[2].Items.FirstOrDefault(pair => keyLayout.Attempts.IdOf(pair) == id);
            if (rangeResults[0].Count == 0)
            {
                if (rangeResults[1].Count + rangeResults[2].Count > 0)
                {
                    cleanupOperations.Add(
                        Operation.Nested(
                            Transaction.When(Compare.Version(keyLayout.Items.SingleKeyRange(id)).Equal(0))
                                .Then(keyLayout.OperationsToRemoveItem(id))));
                }
            }
            else if (rangeResults[1].Items is [var claim])
                RecordClaim(id, claim);
            else if (rangeResults[2].Items.Any(pair => keyLayout.Attempts.IdOf(pair) == id + QueueKeyLayout.DueDateKeySuffix)
                && QueueItemIdCodec.DueTimeOf(id) is { } dueAt)
                ItemIndex.AddOrReplace(new DelayedItem(id, dueAt));
            else
                ItemIndex.AddOrReplace(new ReadyQueueItem(id, DeliveryAttemptRecord.Decode(attemptRecord), attemptRecord?.ModRevision ?? 0));
        }
        if (cleanupOperations.Count > 0)
            await context.Store.TryCommitAsync(Transaction.Always(cleanupOperations)).InPlace();
    }
}
