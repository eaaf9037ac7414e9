using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Distributed work queues with at-least-once delivery. An item stays in its queue until a consumer completes it.</summary>
/// <remarks>
/// Items are delivered oldest first. An item is delivered again if its consumer crashes or releases it. If it fails a second time, it waits behind
/// the other items. Make the processing idempotent, or write its results with <see cref="QueueItem.CompleteAsync"/>.
/// </remarks>
public sealed class Queues
{
    private const int DeadLettersPerPage = 100;

    private static readonly RangeOptions CountOnly = new() { CountOnly = true };
    private static readonly RangeOptions FirstKeys = new() { KeysOnly = true, Limit = 100 };

    private readonly IKeyValueStore _store;
    private readonly TimeProvider _time;
    private readonly LeasePool _leases;
    private readonly Func<string, WaitQueue> _line;
    private readonly ItemIdSource _ids;
    private readonly ItemSearch _search;
    private readonly TakerEviction _eviction;

    // The clock for the items' due times. Their delays expire by the same clock.
    private readonly TimeProvider _dueTime;

    internal Queues(IKeyValueStore store, TimeProvider time, LeasePool leases, Func<string, WaitQueue> line)
    {
        (_store, _time, _leases, _line, _ids, _search) = (store, time, leases, line, new ItemIdSource(store), new ItemSearch(store));
        (_eviction, _dueTime) = (new TakerEviction(store, time, _search), StoreEnvironment.GivenLeaseTimeOf(store) ?? time);
    }

    /// <summary>Adds an item to the end of a queue.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    public ValueTask EnqueueAsync(string name, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        EnqueueAsync(name, value, TimeSpan.Zero, cancellationToken);

    /// <summary>Adds an item that is not delivered before a delay has passed.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="delay">The minimum time until the first delivery. It is counted like <see cref="PutOptions.TimeToLive"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <exception cref="InvalidRequestException">The delay is negative or longer than 100 years.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    [OverloadResolutionPriority(-1)]
    public async ValueTask EnqueueAsync(string name, ReadOnlyMemory<byte> value, TimeSpan delay, CancellationToken cancellationToken = default)
    {
        QueueKeys keys = new(name);
        string id = await NewIdAsync(keys, delay, cancellationToken).InPlace();
        if (delay == TimeSpan.Zero)
            await _store.PutAsync(keys.Items.Key(id), value, cancellationToken: cancellationToken).InPlace();
        else
            await _store.TryCommitAsync(Delayed(keys, id, value, delay), cancellationToken).InPlace();
    }

    /// <summary>Adds an item as JSON.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="delay">The minimum time until the first delivery.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    [OverloadResolutionPriority(-1)]
    public ValueTask EnqueueAsync<T>(
        string name, T value, JsonTypeInfo<T> type, TimeSpan delay = default, CancellationToken cancellationToken = default) =>
        EnqueueAsync(name, JsonSerializer.SerializeToUtf8Bytes(value, type), delay, cancellationToken);

    /// <summary>Adds an item when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask EnqueueAsync(
        OptimisticTransaction transaction, string name, ReadOnlyMemory<byte> value, TimeSpan delay = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        QueueKeys keys = new(name);
        string id = await NewIdAsync(keys, delay, cancellationToken).InPlace();
        transaction.Write(keys.Items.Text(id), value.ToArray(), options: null);
        if (delay > TimeSpan.Zero)
            transaction.Put(keys.Claims.Text(id), "", new PutOptions { TimeToLive = delay });
    }

    /// <summary>Adds an item as JSON when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask EnqueueAsync<T>(
        OptimisticTransaction transaction, string name, T value, JsonTypeInfo<T> type, TimeSpan delay = default,
        CancellationToken cancellationToken = default) =>
        EnqueueAsync(transaction, name, JsonSerializer.SerializeToUtf8Bytes(value, type), delay, cancellationToken);

    /// <summary>Creates an operation that adds an item, for a <see cref="Transaction"/> with other writes. The call itself writes nothing.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>An operation for one item, to be committed once. The item's position in the queue is determined by this call.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask<Operation> PrepareEnqueueAsync(
        string name, ReadOnlyMemory<byte> value, TimeSpan delay = default, CancellationToken cancellationToken = default)
    {
        QueueKeys keys = new(name);
        string id = await NewIdAsync(keys, delay, cancellationToken).InPlace();
        return delay == TimeSpan.Zero ? Operation.Put(keys.Items.Key(id), value) : Operation.Nested(Delayed(keys, id, value, delay));
    }

    /// <summary>Creates an operation that adds an item as JSON, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>An operation for one item, to be committed once. The item's position in the queue is determined by this call.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<Operation> PrepareEnqueueAsync<T>(
        string name, T value, JsonTypeInfo<T> type, TimeSpan delay = default, CancellationToken cancellationToken = default) =>
        PrepareEnqueueAsync(name, JsonSerializer.SerializeToUtf8Bytes(value, type), delay, cancellationToken);

    /// <summary>Takes the first item that is ready, and waits if there is none.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="options">
    /// How long to wait, and how soon the item is redelivered if this consumer crashes. To limit the attempts, pass <see cref="TakeOptions"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item, or null if none was available within <see cref="WaitOptions.WaitTimeout"/>.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    public async ValueTask<QueueItem?> TakeAsync(string name, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        QueueKeys keys = new(name);
        WaitOptions how = options ?? WaitOptions.Default;
        int? attemptsMax = (how as TakeOptions)?.AttemptsMax;
        HoldRules.Check(how);
        HoldRules.CheckCount(attemptsMax ?? 1, nameof(TakeOptions.AttemptsMax));
        WaitDeadline deadline = new(_time, how.WaitTimeout);
        WaitQueue takers = _line(keys.Takers);
        using ReserveScope reserve = new(ReserveUse.Step);
        while (true)
        {
            // Only the first waiting consumer searches, so consumers do not compete for the same item.
            if (await WaitUntilFirstAsync(keys, takers, how.TimeToLive, deadline, cancellationToken).InPlace() is not { } place)
                return null;
            bool isTaken = false;
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, place.Lease.Ended);
            try
            {
                QueueItem? item = await new ItemTaker(keys, place, _leases, _ids, attemptsMax).TakeAsync(_search, deadline, either.Token).InPlace();
                isTaken = item is not null;
                if (isTaken)
                    _eviction.Reset(keys);
                if (isTaken || deadline.IsOver)
                    return item;
            }
            catch (OperationCanceledException) when (either.IsCancellationRequested)
            {
                // If the lease was lost, for example in a process pause, the consumer joins the wait queue again.
                cancellationToken.ThrowIfCancellationRequested();
            }
            finally
            {
                if (!isTaken)
                    await place.LeaveAsync().InPlace();
            }
        }
    }

    /// <summary>Reads a queue's depth, the age of its oldest ready item, and the number of its dead letters.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask<QueueStatus> GetStatusAsync(string name, CancellationToken cancellationToken = default)
    {
        QueueKeys keys = new(name);
        QueueKeys.Folder[] folders = [keys.Items, keys.Claims, keys.DeadLetters];
        Operation[] reads = [.. folders.Select(static folder => Operation.Range(folder.All, FirstKeys))];
        TransactionResult counted = await _store.TransactAsync(Transaction.Always(reads), cancellationToken).InPlace();
        long[] counts = [.. folders.Zip(counted.Results, Count)];
        (long items, long claims, long dead) = (counts[0], counts[1], counts[2]);
        string? first = (await _search.FindAsync(keys, cancellationToken).InPlace()).Ready;
        TimeSpan? age = first is null ? TimeSpan.Zero : _dueTime.GetUtcNow() - ItemId.DueTimeOf(first);
        return new QueueStatus(Math.Max(0, items - dead), Math.Max(0, items - claims), dead, age < TimeSpan.Zero ? TimeSpan.Zero : age);
    }

    /// <summary>Lists a queue's dead letters in queue order. You can requeue or delete them while you enumerate.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async IAsyncEnumerable<DeadLetter> ListDeadLettersAsync(
        string name, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        QueueKeys keys = new(name);
        // Ignore dead letters written after the first page. A requeued item may fail again and get a later ID, so the enumeration might never end.
        long start = 0;
        for (KeyRange? rest = keys.DeadLetters.All; rest is not null;)
        {
            RangeOptions next = new() { Limit = DeadLettersPerPage, ModRevisionMax = start };
            RangeResult page = await _store.RangeAsync(rest, next, cancellationToken).ConfigureAwait(false);
            start = start == 0 ? page.Revision : start;
            foreach (KeyValue record in page.Items)
            {
                string id = keys.DeadLetters.IdOf(record);
                if (ItemId.IsValid(id) && await _store.GetAsync(keys.Items.Key(id), null, cancellationToken).ConfigureAwait(false) is { } item)
                    yield return new DeadLetter(id, item.Value, AttemptRecord.Read(record));
            }
            rest = page.More ? rest.After(page.Items[^1].Key) : null;
        }
    }

    /// <summary>Makes a dead letter ready again. Its next delivery is attempt 1.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be requeued.</param>
    /// <returns>False if the queue has no such dead letter.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was requeued.</exception>
    public ValueTask<bool> RequeueDeadLetterAsync(string name, string id, CancellationToken cancellationToken = default) =>
        ChangeDeadLetterAsync(name, id, keys => [keys.DeadLetters.Delete(id), keys.Claims.Delete(id)], cancellationToken);

    /// <summary>Deletes a dead letter permanently.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be deleted.</param>
    /// <returns>False if the queue has no such dead letter.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was deleted.</exception>
    public ValueTask<bool> DeleteDeadLetterAsync(string name, string id, CancellationToken cancellationToken = default) =>
        ChangeDeadLetterAsync(name, id, keys => keys.Remove(id), cancellationToken);

    private static Transaction Delayed(QueueKeys keys, string id, ReadOnlyMemory<byte> value, TimeSpan delay) =>
        Transaction.Always(Operation.Put(keys.Items.Key(id), value), keys.Delay(id, delay));

    // Subtracts the application's own keys that are on the first page. The count is therefore exact if the whole folder fits on that page.
    private static long Count(QueueKeys.Folder folder, OperationResult read) =>
        ((RangeResult)read).Count - ((RangeResult)read).Items.Count(pair => !ItemId.IsValid(folder.IdOf(pair)));

    // Returns null if the time is up.
    private async ValueTask<WaitEntry?> WaitUntilFirstAsync(
        QueueKeys keys, WaitQueue takers, TimeSpan timeToLive, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        _eviction.BeginWait(keys, takers);
        try
        {
            while (true)
            {
                (WaitEntry? place, bool isBlockedLocally) =
                    await takers.WaitAsync(WaitRule.Exclusive, default, timeToLive, deadline, cancellationToken).InPlace();
                if (place is not null || isBlockedLocally || !await _eviction.TryEvictAsync(keys, takers, cancellationToken).InPlace())
                    return place;
            }
        }
        finally
        {
            _eviction.EndWait(keys);
        }
    }

    private async ValueTask<string> NewIdAsync(QueueKeys keys, TimeSpan delay, CancellationToken cancellationToken)
    {
        QueueKeys.CheckDelay(delay);
        RangeResult now = await _store.RangeAsync(KeyRange.Single(keys.Name), CountOnly, cancellationToken).InPlace();
        return _ids.Next(now.Revision, _dueTime.GetUtcNow() + delay);
    }

    private async ValueTask<bool> ChangeDeadLetterAsync(
        string name, string id, Func<QueueKeys, Operation[]> change, CancellationToken cancellationToken)
    {
        QueueKeys keys = new(name);
        ArgumentNullException.ThrowIfNull(id);
        if (!ItemId.IsValid(id))
            return false;
        Transaction transaction = Transaction.When(Compare.Version(keys.DeadLetters.Single(id)).NotEqual(0)).Then(change(keys));
        return await _store.TryCommitAsync(transaction, cancellationToken).InPlace() is null or { Succeeded: true };
    }
}
