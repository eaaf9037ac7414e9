using System.Collections.Concurrent;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Finds the first ready item for a queue's status, without a watch and without reading all claims.</summary>
/// <remarks>
/// The store counts a range without returning its keys. A range of IDs with as many claims as items has no ready item, and is skipped. Any other
/// range is bisected. The first split is at the furthest item that this process has found, so the next new item usually costs one request.
/// A claim whose item was deleted manually distorts the counts until a consumer removes it. That affects only the reported age.
/// </remarks>
internal sealed class OldestReadyItemFinder(IKeyValueStore store)
{
    private const int PageSize = 16;

    private static readonly RangeOptions FirstPageOptions = new() { KeysOnly = true, Limit = PageSize };

    // Bisection steps read fewer keys, because they mainly need the counts.
    private static readonly RangeOptions BisectionPageOptions = new() { KeysOnly = true, Limit = PageSize / 4 };

    // Each queue's first split point. It affects only the speed, not the result. It is kept only for queues with at least a page of claims.
    private readonly ConcurrentDictionary<string, string> _firstBisectionIdByQueue = new();

    public async ValueTask<string?> FindAsync(QueueKeyLayout keyLayout, CancellationToken cancellationToken)
    {
        string? splitId = _firstBisectionIdByQueue.GetValueOrDefault(keyLayout.QueueName);
        RangeScanResult[] firstPages = await ReadPagesAsync(
            keyLayout, SubrangeBoundaryIds(QueueKeyLayout.KeyFolder.IdRangeStart, splitId, QueueKeyLayout.KeyFolder.IdRangeEnd), FirstPageOptions,
            cancellationToken).InPlace();
        Stack<RangeScanResult> pages = new(Enumerable.Reverse(firstPages));
        string? readyId = null;
        while (readyId is null && pages.TryPop(out RangeScanResult? page))
        {
            readyId = page.FirstReadyId;
            if (readyId is not null || page.LastReadId is not { } lastReadId)
                continue;
            RangeScanResult[] halves = await ReadPagesAsync(
                keyLayout, SubrangeBoundaryIds(lastReadId + '\0', MidpointId(lastReadId, page), page.EndId), BisectionPageOptions,
                cancellationToken).InPlace();
            foreach (RangeScanResult half in Enumerable.Reverse(halves))
                pages.Push(half);
        }

        if (firstPages.Sum(static page => page.ClaimCount) < PageSize)
            _firstBisectionIdByQueue.TryRemove(keyLayout.QueueName, out _);
        else if (string.CompareOrdinal(readyId, splitId) > 0)
            _firstBisectionIdByQueue[keyLayout.QueueName] = readyId!;
        return readyId;
    }

    private static string[] SubrangeBoundaryIds(string startId, string? splitId, string endId) =>
        splitId is null ? [startId, endId] : [startId, splitId, endId];

    // Returns the ID halfway through the unread part of a range, or null if that part cannot be split. It is then read page by page.
    private static string? MidpointId(string lastReadId, RangeScanResult page)
    {
        if (!QueueItemIdCodec.IsValid(lastReadId))
            return null;
        UInt128 low = QueueItemIdCodec.SortPositionOf(lastReadId);
        UInt128 high = QueueItemIdCodec.IsValid(page.EndId) ? QueueItemIdCodec.SortPositionOf(page.EndId) : new UInt128((ulong)page.Revision + 1, 0);
        return high > low + 1 ? QueueItemIdCodec.Create(low + (high - low) / 2, dueAt: null) : null;
    }

    // Reads the beginning of each range between two bounds, all at one revision.
    private async ValueTask<RangeScanResult[]> ReadPagesAsync(
        QueueKeyLayout keyLayout, string[] boundaryIds, RangeOptions options, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder[] folders = [keyLayout.Items, keyLayout.Claims];
        Operation[] reads = [.. boundaryIds.Zip(boundaryIds.Skip(1))
            .SelectMany(range => folders.Select(folder => Operation.Range(folder.Between(range.First, range.Second), options)))];
        TransactionResult readResult = await store.TransactAsync(Transaction.Always(reads), cancellationToken).InPlace();
        return [.. readResult.Results.Cast<RangeResult>().Chunk(folders.Length).Select(
            (rangeResults, index) => ToScanResult(keyLayout, rangeResults, boundaryIds[index + 1], readResult.Revision))];
    }

    private static RangeScanResult ToScanResult(QueueKeyLayout keyLayout, RangeResult[] rangeResults, string endId, long revision)
    {
        (RangeResult items, RangeResult claims) = (rangeResults[0], rangeResults[1]);
        string[] itemIds = [.. items.Items.Select(keyLayout.Items.IdOf)];
        string[] claimIds = [.. claims.Items.Select(keyLayout.Claims.IdOf)];
        // Up to this ID, the page has every item and every claim.
        string? lastReadId = new[] { items.More ? itemIds[^1] : null, claims.More ? claimIds[^1] : null }.Min(StringComparer.Ordinal);
        bool isAllClaimed = items.Count == claims.Count && itemIds.SequenceEqual(claimIds);
        return new RangeScanResult(
            itemIds.Except(claimIds).FirstOrDefault(IsCoveredByPage), isAllClaimed ? null : lastReadId, endId, claims.Count, revision);

        bool IsCoveredByPage(string id) => (lastReadId is null || string.CompareOrdinal(id, lastReadId) <= 0) && QueueItemIdCodec.IsValid(id);
    }

    // LastReadId is null if the rest of the range, up to End, need not be searched.
    private sealed record RangeScanResult(string? FirstReadyId, string? LastReadId, string EndId, long ClaimCount, long Revision);
}
