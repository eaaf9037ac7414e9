using System.Collections.Concurrent;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Finds the oldest item of all groups that is not a dead letter, for a queue's status.</summary>
internal sealed class OldestGroupedItemFinder(IKeyValueStore store)
{
    private const int PageSizeMin = 16;
    private const int PageSizeMax = 1000;

    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };

    // Dead letters can stay for weeks. If the IDs before this one still have as many items and dead letters, they are not read again.
    private readonly ConcurrentDictionary<string, (string StartId, long ItemCount, long DeadCount)> _skippedByQueue = new();

    public async ValueTask<string?> FindAsync(QueueKeyLayout keyLayout, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder[] folders = [keyLayout.Groups.Values, keyLayout.DeadLetters];
        if (!_skippedByQueue.TryRemove(keyLayout.QueueName, out (string StartId, long ItemCount, long DeadCount) skipped)
            || await ReadAsync(QueueKeyLayout.KeyFolder.IdRangeStart, skipped.StartId, CountOnlyOptions).InPlace() is var counts
                && (counts[0].Count, counts[1].Count) != (skipped.ItemCount, skipped.DeadCount))
            skipped = (QueueKeyLayout.KeyFolder.IdRangeStart, 0, 0);
        for (int pageSize = PageSizeMin; ; pageSize = Math.Min(4 * pageSize, PageSizeMax))
        {
            RangeResult[] pages =
                await ReadAsync(skipped.StartId, QueueKeyLayout.KeyFolder.IdRangeEnd, new() { KeysOnly = true, Limit = pageSize }).InPlace();
            // Up to this ID, the pages have every item and every dead letter.
            string? lastId = folders.Zip(pages, static (folder, page) => page.More ? folder.IdOf(page.Items[^1]) : null).Min(StringComparer.Ordinal);
            string[][] ids = [.. folders.Zip(pages, (folder, page) => page.Items.Select(folder.IdOf)
                .Where(id => lastId is null || string.CompareOrdinal(id, lastId) <= 0).ToArray())];
            string? foundId = ids[0].Except(ids[1]).FirstOrDefault(QueueItemIdCodec.IsValid);
            if (foundId is not null || lastId is null)
            {
                if (skipped.DeadCount > 0)
                    _skippedByQueue[keyLayout.QueueName] = skipped;
                return foundId;
            }
            skipped = (lastId + '\0', skipped.ItemCount + ids[0].Length, skipped.DeadCount + ids[1].Length);
        }

        async ValueTask<RangeResult[]> ReadAsync(string fromId, string toId, RangeOptions options)
        {
            Transaction reads = Transaction.Always([.. folders.Select(folder => Operation.Range(folder.Between(fromId, toId), options))]);
            return [.. (await store.TransactAsync(reads, cancellationToken).InPlace()).Results.Cast<RangeResult>()];
        }
    }
}
