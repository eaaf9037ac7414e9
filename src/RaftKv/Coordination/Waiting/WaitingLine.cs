using System.Globalization;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>
/// Those who want the same thing, in the order in which they came: the keys <c>name/lease</c>, with the lease in lower-case hexadecimal digits, by
/// their create revision. It is the layout of etcd's <c>concurrency</c> package, so that its clients stand in the same line.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="leases">The leases for it.</param>
/// <param name="neighbours">The places of this process.</param>
/// <param name="name">What is wanted.</param>
internal sealed class WaitingLine(IKeyValueStore store, LeasePool leases, Neighbours neighbours, string name)
{
    private readonly byte[] _prefix = KeyRange.Bytes(name + "/");

    private enum Turn
    {
        /// <summary>It has come.</summary>
        Has,

        /// <summary>It did not come in time.</summary>
        TooLate,

        /// <summary>The place was lost, because the process stood still for example. Another one is to be taken.</summary>
        Gone,
    }

    /// <summary>Where the line stands, among other keys and lines whose names go on with a slash.</summary>
    public KeyRange Keys => KeyRange.Prefix(_prefix);

    /// <summary>Whether a pair of <see cref="Keys"/> that was read with its value stands in this line.</summary>
    public bool IsOfLine(KeyValue pair) => IsDirectlyBelow(pair) && ContenderKey.Is(pair);

    /// <summary>Those pairs of <see cref="Keys"/> that stand in this line, also if they were read without values.</summary>
    public async ValueTask<List<KeyValue>> ContendersAsync(RangeResult found, CancellationToken cancellationToken)
    {
        if (store is KeyValueStore || found.Items.Any(static pair => pair.Lease != 0)
            || !found.Items.Any(pair => IsDirectlyBelow(pair) && ContenderKey.CouldBe(pair)))
        {
            return [.. found.Items.Where(IsOfLine)];
        }
        // etcd 3.7 leaves the leases out with the values, unless it is to sort by value.
        RangeOptions withLeases = new() { SortBy = SortBy.Value, KeysOnly = true };
        RangeResult again = await store.RangeAsync(Keys, withLeases, cancellationToken).InPlace();
        HashSet<string> contenders = [.. again.Items.Where(IsOfLine).Select(static pair => pair.KeyText)];
        return [.. found.Items.Where(pair => contenders.Contains(pair.KeyText))];
    }

    /// <summary>Stands in the line until it is this one's turn, or for as long as is said; then nobody is left in the line.</summary>
    /// <returns>The place; or null, and who was in the way at last.</returns>
    public async ValueTask<(Place? Place, KeyValue? Before)> WaitAsync(
        LineRule rule, ReadOnlyMemory<byte> value, TimeSpan timeToLive, Patience patience, CancellationToken cancellationToken)
    {
        for (bool isNew = false; ; isNew = true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            HeldLease lease = await leases.TakeAsync(timeToLive, isNew, cancellationToken).InPlace();
            bool isIn = false;
            try
            {
                (Turn turn, Place? place, KeyValue? before) = await StandAsync(lease, rule, value, patience, cancellationToken).InPlace();
                isIn = turn == Turn.Has && place!.IsHeld;
                if (isIn)
                    place!.IsAlone = rule == LineRule.Alone;
                if (isIn || turn == Turn.TooLate)
                    return (isIn ? place : null, before);
            }
            finally
            {
                // Also when nobody knows whether the key was written.
                if (!isIn)
                    await leases.GiveUpAsync(lease).InPlace();
            }
        }
    }

    /// <summary>Whether it would be the turn of somebody who came now.</summary>
    public async ValueTask<bool> IsFreeAsync(LineRule rule, CancellationToken cancellationToken)
    {
        (List<KeyValue> line, _) = await ReadOlderAsync(rule, own: 0, isLocal: true, cancellationToken).InPlace();
        if (rule.Next(Keys, line) is null)
            return true;
        // This member may not know yet that somebody left.
        (line, _) = await ReadOlderAsync(rule, own: 0, isLocal: false, cancellationToken).InPlace();
        return rule.Next(Keys, line) is null;
    }

    /// <summary>Who came first of those who are there, with its value, or null for nobody; and the revision after which changes are news.</summary>
    public async ValueTask<(KeyValue? First, long Revision)> FirstAsync(CancellationToken cancellationToken)
    {
        RangeOptions oldestFirst = new() { SortBy = SortBy.CreateRevision, KeysOnly = true };
        while (true)
        {
            RangeResult found = await store.RangeAsync(Keys, oldestFirst, cancellationToken).InPlace();
            if (await ContendersAsync(found, cancellationToken).InPlace() is not [var first, ..])
                return (null, found.Revision);
            // It may have gone since.
            KeyValue? whole = await store.GetAsync(first.Key, cancellationToken: cancellationToken).InPlace();
            if (whole?.CreateRevision == first.CreateRevision)
                return (whole, found.Revision);
        }
    }

    private bool IsDirectlyBelow(KeyValue pair) => !pair.Key.Span[_prefix.Length..].Contains((byte)'/');

    private async ValueTask<(Turn Turn, Place? Place, KeyValue? Before)> StandAsync(
        HeldLease lease, LineRule rule, ReadOnlyMemory<byte> value, Patience patience, CancellationToken cancellationToken)
    {
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lease.Ended);
        try
        {
            (Place? place, long count) = await EnterAsync(lease, value, either.Token).InPlace();
            if (place is null)
                return (Turn.Gone, null, null);
            (Turn turn, KeyValue? before) = rule.IsFirst(count)
                ? (Turn.Has, null)
                : await UntilTurnAsync(place, rule, patience, either.Token).InPlace();
            return (turn, place, before);
        }
        catch (RaftKvException gone) when (gone.Error == RaftKvError.LeaseNotFound)
        {
            // It ended unnoticed, before it was taken from the pool or while the process stood still.
            return (Turn.Gone, null, null);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return (Turn.Gone, null, null);
        }
    }

    // Who need not wait is in after one write, which counts the line without reading it. If the key is there, an
    // earlier holder's write for the same lease came late.
    private async ValueTask<(Place? Place, long Count)> EnterAsync(HeldLease lease, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        byte[] key = [.. _prefix, .. KeyRange.Bytes(lease.Id.ToString("x", CultureInfo.InvariantCulture))];
        TransactionResult? entered = await store.TryCommitAsync(
            Transaction.When(Compare.CreateRevision(KeyRange.Single(key)).Equal(0)).Then(
                Operation.Put(key, value, new PutOptions { Lease = lease.Id }),
                Operation.Range(Keys, new RangeOptions { CountOnly = true })),
            cancellationToken).InPlace();
        if (entered is not { Succeeded: true })
            return (null, 0);
        Place place = new(store, leases, lease, key, entered.Revision);
        place.Join(neighbours);
        return (place, ((RangeResult)entered.Results[1]).Count);
    }

    private async ValueTask<(Turn Turn, KeyValue? Before)> UntilTurnAsync(
        Place place, LineRule rule, Patience patience, CancellationToken cancellationToken)
    {
        long seen = place.Revision;
        while (true)
        {
            // Who came before only ever goes: what this member knows is enough if it knows of the place.
            (List<KeyValue> older, long revision) = await ReadOlderAsync(rule, place.Revision, isLocal: true, cancellationToken).InPlace();
            if (revision < seen)
                (older, revision) = await ReadOlderAsync(rule, place.Revision, isLocal: false, cancellationToken).InPlace();
            if (older.Count == 0 || older[0].CreateRevision != place.Revision)
                return (Turn.Gone, null);
            older.RemoveAt(0);
            if (rule.Next(Keys, older) is not { } awaited)
                return (rule.TellsTurn && !await TellTurnAsync(place, cancellationToken).InPlace() ? Turn.Gone : Turn.Has, null);
            if (patience.IsOver)
                return (Turn.TooLate, awaited.Before);
            if (awaited.IsOne && neighbours.Find(awaited.Before) is { } neighbour)
            {
                // Nobody is left before this one if that one was alone.
                if (await patience.UntilGoneAsync(neighbour, cancellationToken).InPlace())
                    return (Turn.Has, null);
            }
            else
                await patience.UntilChangedAsync(store, awaited.Keys, revision, awaited.OnlyDeletes, cancellationToken).InPlace();
            seen = revision;
        }
    }

    // The newest one first; with the one that was created at the given revision, or all for 0.
    private async ValueTask<(List<KeyValue> Older, long Revision)> ReadOlderAsync(
        LineRule rule, long own, bool isLocal, CancellationToken cancellationToken)
    {
        RangeOptions newestFirst = new()
        {
            SortBy = SortBy.CreateRevision,
            Descending = true,
            CreateRevisionMax = own,
            KeysOnly = !rule.ReadsValues,
            Serializable = isLocal,
        };
        RangeResult found = await store.RangeAsync(Keys, newestFirst, cancellationToken).InPlace();
        return (await ContendersAsync(found, cancellationToken).InPlace(), found.Revision);
    }

    private async ValueTask<bool> TellTurnAsync(Place place, CancellationToken cancellationToken)
    {
        PutOptions kept = new() { Lease = place.Lease.Id, KeepsValue = true };
        Transaction tell = Transaction.When(place.Guard).Then(Operation.Put(place.Key, default, kept));
        return await store.TryCommitAsync(tell, cancellationToken).InPlace() is null or { Succeeded: true };
    }
}
