using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Claims the next ready item for the consumer that is first in a queue's wait queue.</summary>
/// <param name="keys">The queue.</param>
/// <param name="place">The consumer's key in the wait queue. Its lease becomes the lease of the claim.</param>
/// <param name="leases">The pool of that lease.</param>
/// <param name="ids">Creates the ID of an item that moves to the end of the queue.</param>
/// <param name="attemptsMax">The number of attempts after which an item becomes a dead letter, or null for no limit.</param>
internal sealed class ItemTaker(QueueKeys keys, WaitEntry place, LeasePool leases, ItemIdSource ids, int? attemptsMax)
{
    private const string Unfinished = "The last attempt did not finish: its consumer crashed, was shut down or released the item.";

    private IKeyValueStore Store => place.Store;

    /// <returns>Null if the time is up, or the consumer has to join the wait queue again.</returns>
    public async ValueTask<QueueItem?> TakeAsync(ItemSearch search, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        while (true)
        {
            ItemSearch.Result found = await search.FindAsync(keys, cancellationToken).InPlace();
            await RemoveOrphansAsync(found.Orphans, cancellationToken).InPlace();
            cancellationToken.ThrowIfCancellationRequested();
            if (found.Ready is { } id)
            {
                Outcome outcome = await ClaimAsync(id, id, previous: null, []).InPlace();
                if (outcome.Delivered is { } delivered)
                    outcome = await RedeliverAsync(id, delivered).InPlace();
                if (outcome.Item is not null || outcome.IsPlaceLost)
                    return outcome.Item;
            }
            else if (deadline.IsOver)
                return null;
            else
                await deadline.UntilChangedAsync(Store, keys.ItemsAndClaims, found.Revision, onlyDeletes: false, cancellationToken).InPlace();
        }
    }

    // Deletes attempt records and claims that have no item. A consumer of an earlier release leaves the attempt record behind. Deleting an item
    // manually leaves its claim, which makes the claim count wrong.
    private async ValueTask RemoveOrphansAsync(IReadOnlyList<string> orphans, CancellationToken cancellationToken)
    {
        foreach (string id in orphans)
        {
            Transaction remove = Transaction.When(Compare.Version(keys.Items.Single(id)).Equal(0)).Then(keys.Remove(id));
            await Store.TryCommitAsync(remove, cancellationToken).InPlace();
        }
    }

    private async ValueTask<Outcome> RedeliverAsync(string id, Snapshot delivered)
    {
        AttemptRecord record = AttemptRecord.Read(delivered.Record);
        if (record.Count >= attemptsMax)
        {
            Transaction bury = WhenUnchanged(id, delivered.Record).Then(keys.DeadLetter(id, record with { Reason = record.Reason ?? Unfinished }));
            return new Outcome(IsPlaceLost: await Store.TryCommitAsync(bury, place.Lease.Ended).InPlace() is { Succeeded: false });
        }
        // The item moves to the end of the queue, so that it cannot block the others if it fails again. Moving it now also covers a crash.
        string moved = ids.Next(delivered.Revision, ItemId.DueTimeOf(id));
        try
        {
            // Copies of failing items would soon use up the reserve.
            using ReserveScope ordinary = new(ReserveUse.None);
            Operation[] move = [Operation.Put(keys.Items.Key(moved), delivered.Item.Value), .. keys.Remove(id)];
            return await ClaimAsync(id, moved, delivered.Record, move).InPlace();
        }
        catch (Exception large)
            when (large is InvalidRequestException { Error: RequestError.RequestTooLarge } or RaftKvException { Error: RaftKvError.NoSpace })
        {
            // The value is too large for one request or for the store, so deliver the item at its current position.
            return await ClaimAsync(id, id, delivered.Record, []).InPlace();
        }
    }

    // The attempt is counted in the same transaction as the claim, so it counts even if the consumer crashes. The caller cannot cancel the
    // transaction, because that could count an attempt that nobody makes.
    private async ValueTask<Outcome> ClaimAsync(string id, string claimedId, KeyValue? previous, Operation[] move)
    {
        AttemptRecord before = AttemptRecord.Read(previous);
        byte[] claim = keys.Claims.Key(claimedId);
        KeyRange item = keys.Items.Single(claimedId);
        Transaction take = WhenUnchanged(id, previous)
            .Then(move)
            .Then(
                Operation.Delete(KeyRange.Single(place.Key)),
                Operation.Put(claim, default, new PutOptions { Lease = place.Lease.Id }),
                Operation.Put(keys.Attempts.Key(claimedId), before.Next().Write()),
                Operation.Range(item))
            .Else(Operation.Range(KeyRange.Single(place.Key)), Operation.Range(keys.Attempts.Single(id)), Operation.Range(keys.Items.Single(id)));
        TransactionResult? took = await Store.TryCommitAsync(take, place.Lease.Ended).InPlace();
        if (took is { Succeeded: false })
        {
            KeyValue?[] found = [.. took.Results.Select(static read => ((RangeResult)read).Items.SingleOrDefault())];
            return found[0]?.CreateRevision != place.Revision ? new Outcome(IsPlaceLost: true)
                : found is [_, { } record, { } value] ? new Outcome(Delivered: new Snapshot(value, record, took.Revision))
                : default;
        }

        // If the response was lost, read the claim and the item separately. The response to a retried request omits a large item.
        long? claimedAt = took?.Revision ?? await ClaimedAtAsync(claim).InPlace();
        KeyValue? pair = took is null
            ? await Store.GetAsync(item.Start, cancellationToken: place.Lease.Ended).InPlace()
            : ((RangeResult)took.Results[^1]).Items[0];
        if (claimedAt is null || pair is null)
            return new Outcome(IsPlaceLost: true);
        place.GoOn();
        return new Outcome(new QueueItem(new WaitEntry(Store, leases, place.Lease, claim, claimedAt.Value), keys, pair, before, attemptsMax));
    }

    private Transaction WhenUnchanged(string id, KeyValue? record) => Transaction.When(
        place.Guard,
        Compare.Version(keys.Claims.Single(id)).Equal(0),
        Compare.Version(keys.Items.Single(id)).NotEqual(0),
        Compare.ModRevision(keys.Attempts.Single(id)).Equal(record?.ModRevision ?? 0));

    // Returns the claim's create revision, or null if the lease has expired meanwhile. Another consumer may then have the item.
    private async ValueTask<long?> ClaimedAtAsync(byte[] claim) =>
        await Store.GetAsync(claim, cancellationToken: place.Lease.Ended).InPlace() is { } found && found.Lease == place.Lease.Id
            ? found.CreateRevision
            : null;

    // Delivered is set if the item has an attempt record. If nothing is set, the search is repeated.
    private readonly record struct Outcome(QueueItem? Item = null, Snapshot? Delivered = null, bool IsPlaceLost = false);

    private sealed record Snapshot(KeyValue Item, KeyValue Record, long Revision);
}
