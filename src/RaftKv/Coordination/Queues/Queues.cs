using System.Globalization;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Distributed work queues with at-least-once delivery. An item stays in its queue until a consumer completes it.</summary>
/// <remarks>
/// Items are delivered oldest first. An item is delivered again if its consumer crashes or releases it. Make the processing idempotent, or write its
/// results with <see cref="QueueItem.CompleteAsync"/>.
/// </remarks>
public sealed class Queues
{
    private readonly IKeyValueStore _store;
    private readonly TimeProvider _time;
    private readonly LeasePool _leases;
    private readonly Func<string, WaitingLine> _line;

    internal Queues(IKeyValueStore store, TimeProvider time, LeasePool leases, Func<string, WaitingLine> line) =>
        (_store, _time, _leases, _line) = (store, time, leases, line);

    /// <summary>Adds an item to the end of a queue.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    public async ValueTask EnqueueAsync(string name, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        // The store's revision is a clock on which everybody agrees: producers need not agree on numbers among themselves.
        RangeResult now = await _store.RangeAsync(KeyRange.Single(name), new RangeOptions { CountOnly = true }, cancellationToken).InPlace();
        string number = now.Revision.ToString("d19", CultureInfo.InvariantCulture);
        byte[] key = KeyRange.Bytes($"{Items(name)}{number}-{Surroundings.Draw(_store):x16}");
        await _store.PutAsync(key, value, cancellationToken: cancellationToken).InPlace();
    }

    /// <summary>Takes the oldest item that no other consumer holds, and waits if there is none.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="options">How long to wait, and how soon the item is redelivered if this consumer crashes.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item, or null if none was available within <see cref="WaitOptions.WaitTimeout"/>.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    public async ValueTask<QueueItem?> TakeAsync(string name, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        WaitOptions how = options ?? WaitOptions.Default;
        HoldRules.Check(how);
        Patience patience = new(_time, how.WaitTimeout);
        WaitingLine takers = _line($"{name}/takers");
        while (true)
        {
            // Of those who want an item only the first one looks for it.
            (Place? place, _) = await takers.WaitAsync(LineRule.Alone, default, how.TimeToLive, patience, cancellationToken).InPlace();
            if (place is null)
                return null;
            bool isTaken = false;
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, place.Lease.Ended);
            try
            {
                QueueItem? item = await TakeAsync(name, place, patience, either.Token).InPlace();
                isTaken = item is not null;
                if (isTaken || patience.IsOver)
                    return item;
            }
            catch (OperationCanceledException) when (either.IsCancellationRequested)
            {
                // If the place was lost, because the process stood still, another one is taken.
                cancellationToken.ThrowIfCancellationRequested();
            }
            finally
            {
                if (!isTaken)
                    await place.LeaveAsync().InPlace();
            }
        }
    }

    private static string Items(string name) => $"{name}/items/";

    private static string Taken(string name) => $"{name}/taken/";

    // Null: the time is up, or the place is lost.
    private async ValueTask<QueueItem?> TakeAsync(string name, Place place, Patience patience, CancellationToken cancellationToken)
    {
        KeyRange itemsAndTaken = KeyRange.Between(KeyRange.Bytes(Items(name)), KeyRange.Prefix(Taken(name)).End!.Value);
        while (true)
        {
            (KeyValue? oldest, long revision) = await FindAsync(name, cancellationToken).InPlace();
            if (oldest is not null)
            {
                byte[] taken = KeyRange.Bytes(Taken(name) + oldest.KeyText[Items(name).Length..]);
                KeyRange item = KeyRange.Single(oldest.Key);
                TransactionResult? took = await _store.TryCommitAsync(
                    Transaction.When(place.Guard, Compare.Version(KeyRange.Single(taken)).Equal(0), Compare.Version(item).NotEqual(0)).Then(
                        Operation.Delete(KeyRange.Single(place.Key)),
                        Operation.Put(taken, default, new PutOptions { Lease = place.Lease.Id }),
                        Operation.Range(item)),
                    cancellationToken).InPlace();
                if (took is { Succeeded: false })
                    return null;

                // A large item does not come with the response of a retry.
                long? takenAt = took?.Revision ?? await TakenAtAsync(taken, place, cancellationToken).InPlace();
                KeyValue? pair = took is null
                    ? await _store.GetAsync(oldest.Key, cancellationToken: cancellationToken).InPlace()
                    : ((RangeResult)took.Results[2]).Items[0];
                if (takenAt is null || pair is null)
                    return null;
                place.GoOn();
                return new QueueItem(new Place(_store, _leases, place.Lease, taken, takenAt.Value), pair);
            }
            if (patience.IsOver)
                return null;
            await patience.UntilChangedAsync(_store, itemsAndTaken, revision, onlyDeletes: false, cancellationToken).InPlace();
        }
    }

    // Null if the lease has expired meanwhile; another taker may have the item then.
    private async ValueTask<long?> TakenAtAsync(byte[] taken, Place place, CancellationToken cancellationToken) =>
        await _store.GetAsync(taken, cancellationToken: cancellationToken).InPlace() is { } mark && mark.Lease == place.Lease.Id
            ? mark.CreateRevision
            : null;

    // There are at most as many before it as are taken.
    private async ValueTask<(KeyValue? Oldest, long Revision)> FindAsync(string name, CancellationToken cancellationToken)
    {
        RangeResult taken = await _store.RangeAsync(KeyRange.Prefix(Taken(name)), new RangeOptions { KeysOnly = true }, cancellationToken).InPlace();
        RangeResult items = await _store.RangeAsync(
            KeyRange.Prefix(Items(name)), new RangeOptions { KeysOnly = true, Limit = taken.Items.Count + 1 }, cancellationToken).InPlace();
        HashSet<string> numbers = [.. taken.Items.Select(pair => pair.KeyText[Taken(name).Length..])];
        return (items.Items.FirstOrDefault(pair => !numbers.Contains(pair.KeyText[Items(name).Length..])), taken.Revision);
    }
}
