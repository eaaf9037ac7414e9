using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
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

    private readonly IKeyValueStore _store;
    private readonly QueueContext _context;
    private readonly OldestReadyItemFinder _oldestReadyFinder;
    private readonly ConcurrentDictionary<string, QueueConsumer> _consumers = new();

    internal Queues(IKeyValueStore store, TimeProvider timeProvider, LeasePool leasePool) =>
        (_store, _context, _oldestReadyFinder) = (store, new QueueContext(store, timeProvider, leasePool), new OldestReadyItemFinder(store));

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
    /// <param name="delay">The minimum time until the first delivery.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <exception cref="InvalidRequestException">The delay is negative or longer than 100 years.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    [OverloadResolutionPriority(-1)]
    public async ValueTask EnqueueAsync(string name, ReadOnlyMemory<byte> value, TimeSpan delay, CancellationToken cancellationToken = default) =>
        await ScheduleAsync(name, value, delay, cancellationToken).InPlace();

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
        CancellationToken cancellationToken = default) =>
        await ScheduleAsync(transaction, name, value, delay, cancellationToken).InPlace();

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
        string name, ReadOnlyMemory<byte> value, TimeSpan delay = default, CancellationToken cancellationToken = default) =>
        (await PrepareScheduleAsync(name, value, delay, cancellationToken).InPlace()).Operation;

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

    /// <summary>Adds an item that is due after a delay or at a date, and returns its ID.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="InvalidRequestException">The delay is negative, or the item is due in more than 100 years.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask<string> ScheduleAsync(
        string name, ReadOnlyMemory<byte> value, QueueDueTime? due = null, CancellationToken cancellationToken = default) =>
        CreateProducer(name).SendAsync(value, due, cancellationToken);

    /// <summary>Schedules an item as JSON.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask<string> ScheduleAsync<T>(
        string name, T value, JsonTypeInfo<T> type, QueueDueTime? due = null, CancellationToken cancellationToken = default) =>
        ScheduleAsync(name, JsonSerializer.SerializeToUtf8Bytes(value, type), due, cancellationToken);

    /// <summary>Schedules an item when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<string> ScheduleAsync(
        OptimisticTransaction transaction, string name, ReadOnlyMemory<byte> value, QueueDueTime? due = null,
        CancellationToken cancellationToken = default) =>
        CreateProducer(name).AddToTransactionAsync(transaction, value, due, cancellationToken);

    /// <summary>Schedules an item as JSON when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, with which you can cancel it.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<string> ScheduleAsync<T>(
        OptimisticTransaction transaction, string name, T value, JsonTypeInfo<T> type, QueueDueTime? due = null,
        CancellationToken cancellationToken = default) =>
        ScheduleAsync(transaction, name, JsonSerializer.SerializeToUtf8Bytes(value, type), due, cancellationToken);

    /// <summary>Creates an operation that schedules an item, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, and an operation to be committed once.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<(string Id, Operation Operation)> PrepareScheduleAsync(
        string name, ReadOnlyMemory<byte> value, QueueDueTime? due = null, CancellationToken cancellationToken = default) =>
        CreateProducer(name).PrepareAsync(value, due, cancellationToken);

    /// <summary>Creates an operation that schedules an item as JSON, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, and an operation to be committed once.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<(string Id, Operation Operation)> PrepareScheduleAsync<T>(
        string name, T value, JsonTypeInfo<T> type, QueueDueTime? due = null, CancellationToken cancellationToken = default) =>
        PrepareScheduleAsync(name, JsonSerializer.SerializeToUtf8Bytes(value, type), due, cancellationToken);

    /// <summary>Deletes an item in any state. A consumer that holds the item loses it, and cannot complete it.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>False if the queue has no such item, for example because it was completed.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask<bool> CancelAsync(string name, string id, CancellationToken cancellationToken = default) =>
        CreateEditor(name).CancelItemAsync(id, cancellationToken);

    /// <summary>Deletes an item when an optimistic transaction commits. If the item is completed first, the transaction runs again.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <returns>False if the queue has no such item.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<bool> CancelAsync(OptimisticTransaction transaction, string name, string id) =>
        CreateEditor(name).CancelItemAsync(transaction, id);

    /// <summary>Creates an operation that deletes an item, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <returns>A nested transaction, which succeeds if the item exists.</returns>
    /// <exception cref="ArgumentException"><paramref name="id"/> is not the ID of a queue item.</exception>
    public Operation PrepareCancel(string name, string id) =>
        CreateEditor(name).CreateCancelItemOperation(id);

    /// <summary>Takes the first item that is ready, and waits if there is none.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="options">
    /// How long to wait, and how soon the item is redelivered if this consumer crashes. To limit the attempts, pass <see cref="TakeOptions"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item, or null if <see cref="WaitOptions.WaitTimeout"/> has passed, and no item is ready or the queue is paused.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    public async ValueTask<QueueItem?> TakeAsync(string name, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        WaitOptions waitOptions = options ?? WaitOptions.Default;
        int? attemptsMax = (waitOptions as TakeOptions)?.AttemptsMax;
        CoordinationRules.ValidateOptions(waitOptions);
        CoordinationRules.ValidatePositiveCount(attemptsMax ?? 1, nameof(TakeOptions.AttemptsMax));
        WaitDeadline deadline = new(_context.TimeProvider, waitOptions.WaitTimeout);
        while (true)
        {
            if (!_consumers.TryGetValue(name, out QueueConsumer? consumer))
            {
                if (!_consumers.TryAdd(name, consumer = CreateConsumer(name, policy: null)))
                    continue;
                _ = RunDispatcherAsync(name, consumer);
            }
            if (await consumer.TakeAsync(waitOptions, deadline, cancellationToken).InPlace() is (var item, IsClosed: false))
                return item;
            _consumers.TryRemove(new(name, consumer));
        }
    }

    /// <summary>Reads a queue's depth, the age of its oldest ready item, and the number of its dead letters.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async ValueTask<QueueStatus> GetStatusAsync(string name, CancellationToken cancellationToken = default) =>
        await CreateInspector(name).GetStatusAsync(_oldestReadyFinder, cancellationToken).InPlace();

    /// <summary>Lists one page of the running, delayed or dead items, with their times and reasons.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="state">The state of the items to list.</param>
    /// <param name="after">The previous page's <see cref="QueueItemPage.Next"/>, or null for the first page.</param>
    /// <param name="limit">The most items on the page, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<QueueItemPage> ListItemsAsync(
        string name, QueueItemState state, string? after = null, int limit = 100, CancellationToken cancellationToken = default) =>
        CreateInspector(name).ListAsync(state, after, limit, cancellationToken);

    /// <summary>Stops the deliveries of a queue on all replicas. Running attempts continue, and producers can still add items.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>False if the queue has a consumer of release 0.3 or earlier, which ignores the pause. The other consumers still pause.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public async ValueTask<bool> PauseAsync(string name, CancellationToken cancellationToken = default)
    {
        QueueConsumerActivity activity = await GetActivityAsync(name, cancellationToken).InPlace();
        await CreateEditor(name).SetPausedAsync(true, cancellationToken).InPlace();
        return !activity.HasLegacyConsumers;
    }

    /// <summary>Resumes the deliveries of a paused queue.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask ResumeAsync(string name, CancellationToken cancellationToken = default) =>
        CreateEditor(name).SetPausedAsync(false, cancellationToken);

    /// <summary>Makes a delayed, dead or running item ready. A running attempt is canceled, and is not counted.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>False if the queue has no such item, or the item is already ready.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask<bool> RetryNowAsync(string name, string id, CancellationToken cancellationToken = default) =>
        EditAndInvalidateViewAsync(name, editor => editor.RetryNowAsync(id, cancellationToken));

    /// <summary>Lists a queue's dead letters in queue order. You can requeue or delete them while you enumerate.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async IAsyncEnumerable<DeadLetter> ListDeadLettersAsync(
        string name, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        QueueKeyLayout keyLayout = new(name);
        // Later dead letters are ignored, so that the enumeration ends even while items keep failing.
        long startRevision = 0;
        for (KeyRange? remainingRange = keyLayout.DeadLetters.AllKeys; remainingRange is not null;)
        {
            RangeOptions pageOptions = new() { Limit = DeadLettersPerPage, ModRevisionMax = startRevision };
            RangeResult page = await _store.RangeAsync(remainingRange, pageOptions, cancellationToken).ConfigureAwait(false);
            startRevision = startRevision == 0 ? page.Revision : startRevision;
            foreach (KeyValue record in page.Items)
            {
                string id = keyLayout.DeadLetters.IdOf(record);
                if (QueueItemIdCodec.IsValid(id)
                    && await _store.GetAsync(keyLayout.Items.Key(id), null, cancellationToken).ConfigureAwait(false) is { } item)
                    yield return new DeadLetter(id, item.Value, DeliveryAttemptRecord.Decode(record));
            }
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
    }

    /// <summary>Makes a dead letter ready again. Its next delivery is attempt 1.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be requeued.</param>
    /// <returns>False if the queue has no such dead letter.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was requeued.</exception>
    public ValueTask<bool> RequeueDeadLetterAsync(string name, string id, CancellationToken cancellationToken = default) =>
        EditAndInvalidateViewAsync(name, editor => editor.RequeueDeadLetterAsync(id, cancellationToken));

    /// <summary>Deletes a dead letter permanently.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be deleted.</param>
    /// <returns>False if the queue has no such dead letter.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was deleted.</exception>
    public async ValueTask<bool> DeleteDeadLetterAsync(string name, string id, CancellationToken cancellationToken = default) =>
        await CreateEditor(name).DeleteDeadLetterAsync(id, cancellationToken).InPlace();

    /// <summary>Makes all dead letters ready again. Their next delivery is attempt 1.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The number of requeued items.</returns>
    /// <exception cref="RaftKvException">The call failed. Some items may have been requeued, and you can call it again.</exception>
    public ValueTask<long> RequeueDeadLettersAsync(string name, CancellationToken cancellationToken = default) =>
        EditAndInvalidateViewAsync(name, editor => editor.RequeueAllDeadLettersAsync(cancellationToken));

    /// <summary>Describes a queue's consumers and running items. It reads the claims of all running, delayed and dead items.</summary>
    internal ValueTask<QueueConsumerActivity> GetActivityAsync(string name, CancellationToken cancellationToken = default) =>
        CreateInspector(name).GetActivityAsync(cancellationToken);

    /// <summary>Creates a consumer, whose dispatcher the caller must run.</summary>
    internal QueueConsumer CreateConsumer(string name, QueueHandlerPolicy? policy) => new(_context, new QueueKeyLayout(name), policy);

    private QueueProducer CreateProducer(string name) => new(_context, new QueueKeyLayout(name));

    private QueueInspector CreateInspector(string name) => new(_context, new QueueKeyLayout(name));

    private QueueEditor CreateEditor(string name) => new(_store, new QueueKeyLayout(name));

    private async Task RunDispatcherAsync(string name, QueueConsumer consumer)
    {
        await consumer.Dispatcher.RunAsync().InPlace();
        _consumers.TryRemove(new(name, consumer));
    }

    private async ValueTask<T> EditAndInvalidateViewAsync<T>(string name, Func<QueueEditor, ValueTask<T>> edit)
    {
        T result = await edit(CreateEditor(name)).InPlace();
        _consumers.GetValueOrDefault(name)?.Dispatcher.InvalidateView();
        return result;
    }
}
