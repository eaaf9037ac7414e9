using System.Runtime.ExceptionServices;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>A local copy of the front of a queue. It reads each key once, and then follows a watch. Only the dispatcher's loop uses it.</summary>
/// <remarks>
/// The copy may be out of date, because every claim is conditional. It must not miss an item, so an item is dropped only on evidence that it is gone
/// or has a claim. The watch then reports the deletion of that claim. The keys sort by ID, but the items are delivered by commit. So an item is
/// offered only when no earlier commit can be among the unread keys, or among the changes that the watch has yet to report.
/// </remarks>
internal sealed class QueueHeadView(
    QueueContext context, QueueKeyLayout keyLayout, WakeSignal wakeSignal, Action<WatchEvent> onConsumerChanged, int keptItemsMax) : IDisposable
{
    private const int PageSizeMin = 16;
    private const int PageSizeMax = 512;

    // Beyond this many ready items, new items are not kept, and are read when they are needed.
    private const int ReadyItemsMax = 2048;

    // If the watch is further behind, the queue is read again.
    private static readonly TimeSpan WatchLagMax = TimeSpan.FromMilliseconds(250);

    // What the current revision has changed. For a key that it has created among the items, the pair is kept too.
    private readonly Dictionary<string, (ItemChangeFlags Flags, KeyValue? Created)> _changesByItemId = [];
    private string? _lastCreatedId;
    private bool _areCreationsReordered;
    private BufferedQueueWatcher? _watch;
    private int _pageSize = PageSizeMin;

    // Items with a claim need no attempt records. So within a long run of them, the pages leave the records out.
    private bool _isAmongClaimedItems;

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

    public QueueItemIndex ItemIndex { get; private set; } = new(keptItemsMax);

    public GroupBacklogReader Backlogs { get; } = new(context.Store, keyLayout);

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
        (_watch, SyncedRevision, _firstUnreadId, _pageSize) = (null, 0, QueueKeyLayout.KeyFolder.IdRangeStart, PageSizeMin);
        ItemIndex = new(keptItemsMax);
        Backlogs.Clear();
        (ReadClaimCount, _isAmongClaimedItems) = (0, false);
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
        // If the dropped items are the next ones even in a new copy, the filter rejects all others. Any kept item may then go first.
        for (bool isNewCopy = false; ;)
        {
            List<ReadyQueueItem> readyItems = [];
            long unreadRevision = QueueItemIdCodec.RevisionOf(_firstUnreadId);
            long evictedRevision = isNewCopy ? long.MaxValue : ItemIndex.FirstEvictedRevision;
            long awaitedRevision = 0;
            foreach (ReadyQueueItem item in ItemIndex.ReadyItems)
            {
                if (readyItems.Count == count || item.Rank.Revision >= Math.Min(unreadRevision, evictedRevision))
                    break;
                if (item.CommitRevision > SyncedRevision)
                {
                    awaitedRevision = item.CommitRevision;
                    break;
                }
                if (itemFilter(item) && !ItemIndex.RequeuedLetters.IsWaiting(item.Id))
                    readyItems.Add(item);
            }
            if (readyItems.Exists(static item => item.Attempts is null))
                await ReadAttemptRecordsAsync([.. ItemIndex.ReadyItems.Where(static item => item.Attempts is null).Take(batchSizeMax)]).InPlace();
            else if (readyItems.Count == 0 && awaitedRevision != 0)
                await CatchUpAsync(awaitedRevision).InPlace();
            else if (readyItems.Count < count && awaitedRevision == 0 && _firstUnreadId != QueueKeyLayout.KeyFolder.IdRangeEnd
                && unreadRevision < evictedRevision)
                await ReadPageAsync().InPlace();
            else if (readyItems.Count > 0 || evictedRevision == long.MaxValue)
                return readyItems;
            else
            {
                Reset();
                isNewCopy = true;
            }
        }
    }

    private void RecordChange(WatchEvent change)
    {
        if (keyLayout.Items.FindId(change.Key.Span) is { } itemId)
        {
            // A ticket is written again when it becomes vacant or detached.
            if (change.Current is null or { Version: 1 } || QueueItemIdCodec.HasGroup(itemId))
                RecordItemChange(itemId, change.Current);
        }
        else if (keyLayout.Claims.FindId(change.Key.Span) is { } claimedId)
        {
            AddChange(claimedId, change.Current is null ? ItemChangeFlags.ClaimDeleted : ItemChangeFlags.ClaimPut, created: null);
            // This process may have read the item since, after it gave the item back.
            if (change.Current is { } claim && !(ItemIndex.FindReady(claimedId)?.AttemptRecordRevision > change.Revision))
                RecordClaim(claimedId, claim);
        }
        else if (change.Key.Span.SequenceEqual(keyLayout.PausedKey.Start.Span))
        {
            IsQueuePaused = change.Current is not null;
        }
        else if (keyLayout.Groups.FindRunningGroup(change.Key.Span) is { } group)
        {
            foreach (string heldBackId in change.Current is null ? ItemIndex.TakeHeldBack(group) : [])
                MarkForReading(heldBackId);
        }
        else
        {
            onConsumerChanged(change);
        }
    }

    // A watch reports a transaction's writes in their order. Unless that is the order of the IDs, the items have indexes, which must be read.
    private void RecordItemChange(string id, KeyValue? pair)
    {
        AddChange(id, pair is null ? ItemChangeFlags.ItemDeleted : ItemChangeFlags.ItemPut, pair is { Version: 1 } ? pair : null);
        if (pair is null || QueueItemIdCodec.HasGroup(id))
            return;
        _areCreationsReordered |= string.CompareOrdinal(id, _lastCreatedId) < 0;
        _lastCreatedId = id;
    }

    private void AddChange(string id, ItemChangeFlags flag, KeyValue? created)
    {
        (ItemChangeFlags flags, KeyValue? earlierCreated) = _changesByItemId.GetValueOrDefault(id);
        _changesByItemId[id] = (flags | flag, created ?? earlierCreated);
    }

    private void RecordClaim(string id, KeyValue claim)
    {
        // Only the claim of a dead letter has no lease.
        if (claim.Lease == 0)
            ItemIndex.Forget(id, SyncedRevision);
        else if (DelayedItem.FromClaim(id, claim) is not { } delayedItem)
            ItemIndex.Remove(id);
        else
        {
            ItemIndex.AddOrReplace(delayedItem);
            if (delayedItem.DetachedSequenceNumber is { } sequenceNumber)
                ItemIndex.RequeuedLetters.Add(id, sequenceNumber);
        }
    }

    // The changes of one revision are judged together. A deleted claim, for example, makes an item ready unless the item was deleted too.
    private void ApplyRevisionChanges()
    {
        foreach ((string id, (ItemChangeFlags changeFlags, KeyValue? created)) in _changesByItemId)
        {
            if ((changeFlags & ItemChangeFlags.ClaimPut) != 0)
                continue;
            if ((changeFlags & ItemChangeFlags.ItemDeleted) != 0)
                ItemIndex.Forget(id, SyncedRevision);
            else
                ItemIndex.Remove(id);
            if (string.CompareOrdinal(id, _firstUnreadId) >= 0 || changeFlags == (ItemChangeFlags.ItemDeleted | ItemChangeFlags.ClaimDeleted))
                continue;
            ReadyQueueItem item = changeFlags == ItemChangeFlags.ItemPut && created is not null
                ? DescribeCreated(id, created)
                : new(id, Attempts: null, ReturnRevision: SyncedRevision);
            // A ticket that was passed on can have the first of all IDs, so leaving it unread would mean reading the whole queue again.
            if (created is null || item.Ticket?.Position.Revision < SyncedRevision || ItemIndex.ReadyItems.Count < ReadyItemsMax)
                ItemIndex.AddOrReplace(item);
            else
                _firstUnreadId = id;
        }
        _changesByItemId.Clear();
        (_lastCreatedId, _areCreationsReordered) = (null, false);
    }

    private ReadyQueueItem DescribeCreated(string id, KeyValue pair) =>
        !QueueItemIdCodec.HasGroup(id) && !_areCreationsReordered ? ReadyQueueItem.NeverDelivered(id, pair.CreateRevision)
        : QueueItemIdCodec.HasGroup(id) && GroupTicket.Decode(pair) is { } ticket
            ? new(id, default(DeliveryAttemptRecord), 0, ReadyQueueItem.PositionOf(ticket), ticket)
        : new(id, Attempts: null);

    private async ValueTask ReadPageAsync()
    {
        bool readsRecords = !_isAmongClaimedItems;
        QueueKeyLayout.KeyFolder[] folders =
            readsRecords ? [keyLayout.Items, keyLayout.Claims, keyLayout.Attempts] : [keyLayout.Items, keyLayout.Claims];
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
        Dictionary<string, KeyValue> items = pages[0].Items.ToDictionary(keyLayout.Items.IdOf);
        Dictionary<string, KeyValue> claims = pages[1].Items.ToDictionary(claim => keyLayout.Claims.IdOf(claim, items));
        ReadClaimCount += claims.Count;
        HashSet<string> attemptRecordIds = readsRecords ? [.. pages[2].Items.Select(keyLayout.Attempts.IdOf)] : [];
        // A trace context is the only record that a claim does not depend on.
        HashSet<string> idsWithRecords = [.. attemptRecordIds
            .Where(static id => !id.EndsWith(QueueKeyLayout.TraceContextKeySuffix, StringComparison.Ordinal)).Select(QueueKeyLayout.ItemIdOf)];
        IEnumerable<string> orphanIds = claims.Keys.Concat(attemptRecordIds.Select(QueueKeyLayout.ItemIdOf)).Where(id => !items.ContainsKey(id));
        bool areAllClaimed = true;
        foreach (string id in items.Keys.Concat(orphanIds))
        {
            if (string.CompareOrdinal(id, endId) >= 0 || !QueueItemIdCodec.IsValid(id))
                continue;
            if (items.TryGetValue(id, out KeyValue? item) && claims.TryGetValue(id, out KeyValue? claim))
            {
                RecordClaim(id, claim);
                continue;
            }
            areAllClaimed = false;
            // A ticket is read only when its turn is near.
            ItemIndex.AddOrReplace(
                item is null || !readsRecords || idsWithRecords.Contains(id) ? new ReadyQueueItem(id, Attempts: null)
                : QueueItemIdCodec.HasGroup(id) ? new ReadyQueueItem(id, Attempts: null, Position: new(item.CreateRevision, 0))
                : ReadyQueueItem.NeverDelivered(id, item.CreateRevision));
        }
        _isAmongClaimedItems = areAllClaimed && _pageSize == PageSizeMax && endId != QueueKeyLayout.KeyFolder.IdRangeEnd;
        (_firstUnreadId, _pageSize) = (endId, Math.Min(2 * _pageSize, PageSizeMax));
        if (_watch is null)
            (SyncedRevision, IsQueuePaused, _watch) = (
                readResult.Revision, pages[^1].Count > 0,
                new BufferedQueueWatcher(context.Store, keyLayout.WatchedRange, readResult.Revision, wakeSignal.Set));
        // The search for the next turn among very many groups is long. The watch would end if its changes piled up meanwhile.
        else if (ItemIndex.FirstEvictedRevision != long.MaxValue)
            ApplyWatchedChanges();
    }

    // Also passes vacant tickets on, and deletes the keys of items that no longer exist. Earlier releases and manual deletions leave those behind.
    private async ValueTask ReadAttemptRecordsAsync(ReadyQueueItem[] itemsWithUnknownAttempts)
    {
        Operation[][] reads = [.. itemsWithUnknownAttempts.Select(item => OperationsToReadRecords(item.Id))];
        TransactionResult readResult = await context.Store.TransactAsync(Transaction.Always([.. reads.SelectMany(static read => read)])).InPlace();
        Queue<RangeResult> results = new(readResult.Results.Cast<RangeResult>());
        List<Operation> cleanupOperations = [];
        List<(string Id, long ModRevision)> vacantTickets = [];
        foreach (string id in itemsWithUnknownAttempts.Select(static item => item.Id))
        {
            KeyValue? item = results.Dequeue().Items.SingleOrDefault();
            (RangeResult claims, RangeResult records) = (results.Dequeue(), results.Dequeue());
            bool hasGroup = QueueItemIdCodec.HasGroup(id);
            bool isGroupRunning = hasGroup && results.Dequeue().Count > 0;
            GroupTicket? ticket = hasGroup && item is not null ? GroupTicket.Decode(item) : null;
            if (item is null)
            {
                ItemIndex.Forget(id, SyncedRevision);
                if (claims.Count + records.Count > 0)
                {
                    cleanupOperations.Add(Operation.Nested(
                        Transaction.When(Compare.Version(keyLayout.Items.SingleKeyRange(id)).Equal(0))
                            .Then(keyLayout.OperationsToRemoveRecords(id))));
                }
            }
            else if (claims.Items is [var claim])
                RecordClaim(id, claim);
            else if (hasGroup && ticket is null)
                vacantTickets.Add((id, item.ModRevision));
            else if (isGroupRunning)
                HoldBack(id, ticket!);
            else
                RecordUnclaimed(id, item, ticket, records);
        }
        if (cleanupOperations.Count > 0)
            await context.Store.TryCommitAsync(Transaction.Always(cleanupOperations)).InPlace();
        if (vacantTickets.Count > 0)
            await PassVacantTicketsAsync(vacantTickets).InPlace();
    }

    private Operation[] OperationsToReadRecords(string id)
    {
        bool hasGroup = QueueItemIdCodec.HasGroup(id);
        Operation[] reads =
        [
            Operation.Range(keyLayout.Items.SingleKeyRange(id), new RangeOptions { KeysOnly = !hasGroup }),
            Operation.Range(keyLayout.Claims.SingleKeyRange(id)), Operation.Range(keyLayout.AttemptRecordRange(id)),
        ];
        return hasGroup ? [.. reads, Operation.Range(keyLayout.Groups.RunningKeyOf(id))] : reads;
    }

    private void HoldBack(string id, GroupTicket ticket)
    {
        if (ticket.IsDetached)
            ItemIndex.RequeuedLetters.Add(id, ticket.Position.SequenceNumber);
        if (ItemIndex.RequeuedLetters.IsWaiting(id))
            ItemIndex.Remove(id);
        else
            ItemIndex.HoldBack(id);
    }

    private void RecordUnclaimed(string id, KeyValue item, GroupTicket? ticket, RangeResult records)
    {
        if (FindRecord(QueueKeyLayout.DueDateKeySuffix) is not null && QueueItemIdCodec.DueTimeOf(id) is { } dueAt)
        {
            ItemIndex.AddOrReplace(new DelayedItem(id, dueAt));
            return;
        }
        KeyValue? attemptRecord = FindRecord("");
        QueuePosition position = ticket is not null
            ? ReadyQueueItem.PositionOf(ticket)
            : new(item.CreateRevision, QueuePosition.DecodeIndex(FindRecord(QueueKeyLayout.IndexKeySuffix)));
        long turnRevision = ticket is { IsDetached: true } ? ItemIndex.RequeuedLetters.Add(id, ticket.Position.SequenceNumber) : 0;
        if (ItemIndex.RequeuedLetters.IsWaiting(id))
            ItemIndex.Remove(id);
        else
        {
            ItemIndex.AddOrReplace(new ReadyQueueItem(
                id, DeliveryAttemptRecord.Decode(attemptRecord), attemptRecord?.ModRevision ?? 0, position, ticket,
                ItemIndex.FindReady(id)?.ReturnRevision ?? 0, turnRevision));
        }

        KeyValue? FindRecord(string suffix) => records.Items.FirstOrDefault(pair => keyLayout.Attempts.IdOf(pair) == id + suffix);
    }

    // The tickets stay in the index until the commit, in case it fails. If a ticket or its backlog has changed meanwhile, the watch reports it.
    private async ValueTask PassVacantTicketsAsync(List<(string Id, long ModRevision)> tickets)
    {
        BacklogEntry?[] successors = await Task.WhenAll(tickets.Select(ticket => Backlogs.ReadFirstAsync(ticket.Id))).InPlace();
        Operation[] passes = [.. tickets.Zip(successors, (ticket, successor) => Operation.Nested(
            Transaction.When(Compare.ModRevision(keyLayout.Items.SingleKeyRange(ticket.Id)).Equal(ticket.ModRevision))
                .Then(keyLayout.Groups.OperationToPassTicket(ticket.Id, successor))))];
        await context.Store.TryCommitAsync(Transaction.Always(passes)).InPlace();
        tickets.ForEach(ticket => ItemIndex.Remove(ticket.Id));
        foreach (BacklogEntry successor in successors.OfType<BacklogEntry>())
            MarkForReading(successor.Id);
    }
}
