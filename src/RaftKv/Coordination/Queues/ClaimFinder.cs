using System.Runtime.CompilerServices;
using RaftKv.Transactions;
using Claims = System.Collections.Generic.List<(string Id, RaftKv.Coordination.QueueItemClaimRecord Claim)>;
using LastScans = System.Collections.Concurrent.ConcurrentDictionary<string, (long Revision, string[] RunningIds)>;

namespace RaftKv.Coordination;

/// <summary>Finds the claims of one state for operators. The claims of all states share a folder, and most are usually delays.</summary>
internal sealed class ClaimFinder(IKeyValueStore store)
{
    private const int PageSize = 1000;

    // For a queue with more than a page of other claims: a running claim is among these IDs, or was written after the revision.
    private readonly ConditionalWeakTable<object, LastScans> _lastScansBySharingScope = [];

    /// <summary>Returns the claims after an ID, in the order of their IDs. It may return more than the wanted number.</summary>
    public async ValueTask<Claims> FindAsync(
        QueueKeyLayout keyLayout, QueueItemState state, string? afterId, int wantedCount, CancellationToken cancellationToken)
    {
        if (state == QueueItemState.Running)
            return (await FindRunningAsync(keyLayout, cancellationToken).InPlace()).FindAll(entry => string.CompareOrdinal(entry.Id, afterId) > 0);
        // Dead letters also have a folder of their own.
        bool isDead = state == QueueItemState.Dead;
        QueueKeyLayout.KeyFolder folder = isDead ? keyLayout.DeadLetters : keyLayout.Claims;
        RangeOptions pageOptions = new() { Limit = isDead ? wantedCount : PageSize, KeysOnly = isDead };
        KeyRange? remainingRange = afterId is null ? folder.AllKeys : folder.Between(afterId + '\0', QueueKeyLayout.KeyFolder.IdRangeEnd);
        Claims claims = [];
        while (remainingRange is not null && claims.Count < wantedCount)
        {
            RangeResult page = await store.RangeAsync(remainingRange, pageOptions, cancellationToken).InPlace();
            IEnumerable<KeyValue> pairs =
                isDead ? await ReadClaimsAsync(keyLayout, page.Items.Select(folder.IdOf), cancellationToken).InPlace() : page.Items;
            claims.AddRange(Decode(keyLayout, pairs, state));
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
        return claims;
    }

    /// <summary>Returns all running claims, in the order of their IDs.</summary>
    public async ValueTask<Claims> FindRunningAsync(QueueKeyLayout keyLayout, CancellationToken cancellationToken)
    {
        LastScans lastScanByQueue = _lastScansBySharingScope.GetOrCreateValue(StoreContext.Of(store).SharingScope);
        bool isIncremental = lastScanByQueue.TryGetValue(keyLayout.QueueName, out (long Revision, string[] RunningIds) last);
        RangeOptions pageOptions = new() { Limit = PageSize, ModRevisionMin = isIncremental ? last.Revision + 1 : 0 };
        Claims claims = [];
        RangeResult? firstPage = null;
        for (KeyRange? remainingRange = keyLayout.Claims.AllKeys; remainingRange is not null;)
        {
            RangeResult page = await store.RangeAsync(remainingRange, pageOptions, cancellationToken).InPlace();
            firstPage ??= page;
            claims.AddRange(Decode(keyLayout, page.Items, QueueItemState.Running));
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
        if (isIncremental && firstPage!.Revision < last.Revision)
        {
            // A restore has set the revision back.
            lastScanByQueue.TryRemove(keyLayout.QueueName, out _);
            return await FindRunningAsync(keyLayout, cancellationToken).InPlace();
        }
        if (isIncremental)
        {
            IEnumerable<string> earlierIds = last.RunningIds.Except(claims.Select(static entry => entry.Id));
            claims.AddRange(Decode(keyLayout, await ReadClaimsAsync(keyLayout, earlierIds, cancellationToken).InPlace(), QueueItemState.Running));
            claims.Sort(static (left, right) => string.CompareOrdinal(left.Id, right.Id));
        }
        if (firstPage!.Count - claims.Count > PageSize)
            lastScanByQueue[keyLayout.QueueName] = (firstPage.Revision, [.. claims.Select(static entry => entry.Id)]);
        else
            lastScanByQueue.TryRemove(keyLayout.QueueName, out _);
        return claims;
    }

    private static IEnumerable<(string Id, QueueItemClaimRecord Claim)> Decode(
        QueueKeyLayout keyLayout, IEnumerable<KeyValue> pairs, QueueItemState state) =>
        pairs.Select(pair => (Id: keyLayout.Claims.IdOf(pair), Claim: QueueItemClaimRecord.Decode(pair)))
            .Where(entry => entry.Claim.State == state && QueueItemIdCodec.IsValid(entry.Id));

    private async ValueTask<List<KeyValue>> ReadClaimsAsync(QueueKeyLayout keyLayout, IEnumerable<string> ids, CancellationToken cancellationToken)
    {
        IEnumerable<Operation> reads = ids.Select(id => Operation.Range(keyLayout.Claims.SingleKeyRange(id)));
        return [.. (await new OperationBatcher(store).ReadAsync(reads, cancellationToken).InPlace()).SelectMany(static range => range.Items)];
    }
}
