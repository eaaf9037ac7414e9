using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Reads, lists and purges one group of a queue, at a cost that does not depend on the other groups.</summary>
internal sealed class QueueGroup(QueueContext context, QueueKeyLayout keyLayout, QueueInspector inspector, string group)
{
    private const int PageSize = 1000;
    private const int SnapshotTriesMax = 5;

    // The layout derives a group's keys from any ID in it.
    private readonly string _anyId = QueueItemIdCodec.PlaceholderIn(group ?? throw new ArgumentNullException(nameof(group)));

    private IKeyValueStore Store => context.Store;

    private GroupKeyLayout Groups => keyLayout.Groups;

    private QueueKeyLayout.KeyFolder Backlog => Groups.BacklogOf(_anyId);

    private QueueKeyLayout.KeyFolder DetachedMarks => Groups.DetachedMarksOf(_anyId);

    public ValueTask<QueueGroupStatus> GetStatusAsync(CancellationToken cancellationToken) => ReadSnapshotAsync(
        async (ticket, revision) =>
        {
            string? firstId = await FindFirstIdAsync(ticket, revision).InPlace();
            RangeOptions options = new() { Revision = revision, CountOnly = true };
            KeyRange[] ranges = [Backlog.AllKeys, DetachedMarks.AllKeys, Groups.Blockers.SingleKeyRange(firstId ?? _anyId)];
            List<RangeResult> counts =
                await new OperationBatcher(Store).ReadAsync(ranges.Select(range => Operation.Range(range, options)), cancellationToken).InPlace();
            return new QueueGroupStatus(
                firstId is null ? null : await inspector.ReadItemAsync(firstId, QueueItemState.Ready, revision, cancellationToken).InPlace(),
                isBlocked: counts[2].Count > 0, depth: counts[0].Count + (HasItem(ticket) ? 1 : 0), skippedItems: counts[1].Count);
        },
        cancellationToken);

    public async ValueTask<QueueItemPage> ListAsync(string? after, int limit, CancellationToken cancellationToken)
    {
        QueueInspector.ValidatePage(after, limit);
        if (after is not null && QueueItemIdCodec.GroupOf(after) != group)
            throw new ArgumentException($"'{after}' is not the ID of an item in this group. Pass the previous page's Next, or null.", nameof(after));
        return await ReadSnapshotAsync(
            async (ticket, revision) =>
            {
                string? firstId = await FindFirstIdAsync(ticket, revision).InPlace();
                List<string> waitingIds = await ReadIdsAsync(Backlog, after, limit + 1, revision, cancellationToken).InPlace();
                List<string> detachedIds = await ReadIdsAsync(DetachedMarks, after, limit + 1, revision, cancellationToken).InPlace();
                string[] ids = [.. waitingIds.Union(detachedIds).Union(string.CompareOrdinal(firstId, after) > 0 ? [firstId!] : [])
                    .Order(StringComparer.Ordinal)];
                HashSet<string> readyIds = [.. detachedIds, firstId ?? _anyId];
                return await QueueInspector.ReadPageAsync(ids, limit, id => inspector.ReadItemAsync(
                    id, readyIds.Contains(id) ? QueueItemState.Ready : QueueItemState.Waiting, revision, cancellationToken)).InPlace();
            },
            cancellationToken).InPlace();
    }

    /// <summary>Deletes the items that the group has now, and returns their number.</summary>
    /// <remarks>
    /// An item moves only from the backlog to the ticket, and from there to a detached ticket. The purge goes the same way, so it misses none. It
    /// also keeps a blocked group from starting its backlog.
    /// </remarks>
    public async ValueTask<long> PurgeAsync(CancellationToken cancellationToken)
    {
        long startRevision = (await Store.RangeAsync(Groups.OpenMarkOf(_anyId), cancellationToken: cancellationToken).InPlace()).Revision;
        long count = await RemoveAllAsync(Backlog, startRevision, Groups.OperationToRemoveFromBacklog, cancellationToken).InPlace();
        count += await RemoveFirstItemAsync(startRevision, cancellationToken).InPlace() ? 1 : 0;
        return count + await RemoveAllAsync(DetachedMarks, long.MaxValue, keyLayout.OperationToRemoveDetached, cancellationToken).InPlace();
    }

    private static bool HasItem(KeyValue? ticket) => ticket is not null && GroupTicket.Decode(ticket) is not null;

    private async ValueTask<long> RemoveAllAsync(
        QueueKeyLayout.KeyFolder folder, long createRevisionMax, Func<string, Operation> createRemoval, CancellationToken cancellationToken)
    {
        (long count, OperationBatcher batcher) = (0, new(Store));
        RangeOptions options = new() { KeysOnly = true, Limit = PageSize };
        // An item is committed after the revision in its ID, so a producer cannot keep this loop going.
        for (KeyRange? range = folder.AllKeys; range is not null;)
        {
            RangeResult page = await Store.RangeAsync(range, options, cancellationToken).InPlace();
            IEnumerable<string> ids = IdsOf(folder, page.Items.Where(pair => pair.CreateRevision <= createRevisionMax));
            count += await batcher.CommitAsync(ids.Select(createRemoval), cancellationToken).InPlace();
            range = page.More && QueueItemIdCodec.RevisionOf(folder.IdOf(page.Items[^1])) <= createRevisionMax
                ? range.RemainderAfter(page.Items[^1].Key)
                : null;
        }
        return count;
    }

    private async ValueTask<bool> RemoveFirstItemAsync(long startRevision, CancellationToken cancellationToken)
    {
        KeyValue? ticket = await ReadSnapshotAsync(static (ticket, _) => new ValueTask<KeyValue?>(ticket), cancellationToken).InPlace();
        if (ticket is null || GroupTicket.Decode(ticket)?.Position.Revision > startRevision)
            return false;
        string id = keyLayout.Items.IdOf(ticket);
        // Closing the group needs no put, and leaves no vacant ticket for a consumer.
        Transaction closing = Transaction
            .When(Compare.ModRevision(KeyRange.Single(ticket.Key)).Equal(ticket.ModRevision), Compare.Version(Backlog.AllKeys).Equal(0))
            .Then([.. Groups.OperationsToClose(id), .. Groups.OperationsToDeleteValue(id), .. keyLayout.OperationsToRemoveRecords(id)]);
        bool isClosed = await Store.TryCommitAsync(closing, cancellationToken).InPlace() is null or { Succeeded: true };
        return HasItem(ticket) && (isClosed || await new QueueEditor(Store, keyLayout).CancelItemAsync(id, cancellationToken).InPlace());
    }

    // The ticket of a busy group moves all the time, so all reads use one revision.
    private async ValueTask<T> ReadSnapshotAsync<T>(Func<KeyValue?, long, ValueTask<T>> read, CancellationToken cancellationToken)
    {
        for (int tries = 1; ; tries++)
        {
            try
            {
                RangeResult mark = await Store.RangeAsync(Groups.OpenMarkOf(_anyId), cancellationToken: cancellationToken).InPlace();
                KeyValue? ticket = mark.Items is [var pair]
                    ? await FindTicketAsync(pair.ValueText, mark.Revision, cancellationToken).InPlace()
                    : null;
                return await read(ticket, mark.Revision).InPlace();
            }
            catch (CompactedException) when (tries < SnapshotTriesMax)
            {
                // The next try has a later revision.
            }
        }
    }

    private async ValueTask<KeyValue?> FindTicketAsync(string markText, long revision, CancellationToken cancellationToken)
    {
        string markedId = ToId(markText);
        KeyValue? ticket = QueueItemIdCodec.IsValid(markedId) && QueueItemIdCodec.HasGroup(markedId)
            ? await ReadTicketAsync([markedId, QueueItemIdCodec.NeighborOf(markedId)], revision, cancellationToken).InPlace()
            : null;
        // Release 0.11 has written the ticket.
        RangeOptions options = new() { Revision = revision, KeysOnly = true, Limit = PageSize };
        for (KeyRange? range = keyLayout.Items.AllKeys; ticket is null && range is not null;)
        {
            RangeResult page = await Store.RangeAsync(range, options, cancellationToken).InPlace();
            IEnumerable<string> ids = page.Items.Select(pair => keyLayout.Items.FindId(pair.Key.Span)).OfType<string>();
            ticket = await ReadTicketAsync(ids.Where(id => QueueItemIdCodec.GroupOf(id) == group), revision, cancellationToken).InPlace();
            range = page.More ? range.RemainderAfter(page.Items[^1].Key) : null;
        }
        return ticket;
    }

    private async ValueTask<KeyValue?> ReadTicketAsync(IEnumerable<string> ids, long revision, CancellationToken cancellationToken)
    {
        IEnumerable<Operation> reads = ids.Select(id => Operation.Range(keyLayout.Items.SingleKeyRange(id), new() { Revision = revision }));
        return (await new OperationBatcher(Store).ReadAsync(reads, cancellationToken).InPlace()).SelectMany(static result => result.Items)
            .FirstOrDefault(static pair => GroupTicket.Decode(pair) is not { IsDetached: true });
    }

    private async ValueTask<string?> FindFirstIdAsync(KeyValue? ticket, long revision) => ticket is null ? null
        : HasItem(ticket) ? keyLayout.Items.IdOf(ticket)
        : (await new GroupBacklogReader(Store, keyLayout).ReadFirstAsync(_anyId, revision).InPlace())?.Id;

    private async ValueTask<List<string>> ReadIdsAsync(
        QueueKeyLayout.KeyFolder folder, string? after, int limit, long revision, CancellationToken cancellationToken)
    {
        KeyRange range =
            after is null ? folder.AllKeys : folder.Between(QueueItemIdCodec.WithoutGroup(after) + '\0', QueueKeyLayout.KeyFolder.IdRangeEnd);
        RangeOptions options = new() { Revision = revision, KeysOnly = true, Limit = limit };
        return [.. IdsOf(folder, (await Store.RangeAsync(range, options, cancellationToken).InPlace()).Items)];
    }

    private IEnumerable<string> IdsOf(QueueKeyLayout.KeyFolder folder, IEnumerable<KeyValue> pairs) =>
        pairs.Select(pair => ToId(folder.IdOf(pair))).Where(QueueItemIdCodec.IsValid);

    private string ToId(string idWithoutGroup) => QueueItemIdCodec.WithGroup(idWithoutGroup, QueueItemIdCodec.EscapedGroupOf(_anyId));
}
