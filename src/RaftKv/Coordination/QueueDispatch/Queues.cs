using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Distributed work queues with at-least-once delivery. An item stays in its queue until a consumer completes it.</summary>
/// <remarks>
/// Items are delivered in commit order. An item is delivered again if its consumer crashes or releases it. If it fails a second time, it waits behind
/// the other items. The items of a group are handled one at a time, and the groups take turns. Make the processing idempotent, or write its
/// results with <see cref="QueueItem.CompleteAsync"/>.
/// </remarks>
public sealed class Queues
{
    // Behind a decorator, each execution context has its own dispatcher. Only this many of a queue's are kept while they are idle.
    private const int IdleDispatchersMax = 8;

    private readonly IKeyValueStore _store;
    private readonly QueueContext _context;
    private readonly PerSharingScope<QueueContext> _consumerContexts;
    private readonly OldestReadyItemFinder _oldestReadyFinder;
    private readonly OldestGroupedItemFinder _oldestGroupedFinder;
    private readonly ClaimFinder _claimFinder;
    private readonly DueItemFinder _dueItemFinder = new();
    private readonly ConcurrentDictionary<(string Name, object SharingScope), QueueConsumer> _consumers = new();
    private QueueProducer? _lastProducer;

    internal Queues(IKeyValueStore store, TimeProvider timeProvider, LeasePool leasePool, PerSharingScope<StoreProbe> probes)
    {
        QueueItemIdGenerator idGenerator = new(store);
        _consumerContexts = new(store, () => new QueueContext(store, timeProvider, leasePool, idGenerator, probes.Current));
        (_store, _context, _oldestReadyFinder) = (store, _consumerContexts.Current, new OldestReadyItemFinder(store));
        (_claimFinder, _oldestGroupedFinder) = (new ClaimFinder(store), new OldestGroupedItemFinder(store));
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
    /// <param name="delay">The minimum time until the first delivery.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be added.</param>
    /// <exception cref="InvalidRequestException">The delay is negative or longer than 100 years.</exception>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was added.</exception>
    [OverloadResolutionPriority(-1)]
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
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
        EnqueueAsync(name, JsonValueSerializer.Serialize(value, type), delay, cancellationToken);

    /// <summary>Adds an item when an optimistic transaction commits. This never causes a conflict.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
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
        EnqueueAsync(transaction, name, JsonValueSerializer.Serialize(value, type), delay, cancellationToken);

    /// <summary>Creates an operation that adds an item, for a <see cref="Transaction"/> with other writes. The call itself writes nothing.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>An operation for one item, to be committed once. The commit determines the item's position in the queue.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<Operation> PrepareEnqueueAsync(
        string name, ReadOnlyMemory<byte> value, TimeSpan delay = default, CancellationToken cancellationToken = default) =>
        (await PrepareScheduleAsync(name, value, delay, cancellationToken).InPlace()).Operation;

    /// <summary>Creates an operation that adds an item as JSON, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="type">The JSON type information of the item.</param>
    /// <param name="delay">The minimum time from the commit to the first delivery.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>An operation for one item, to be committed once. The commit determines the item's position in the queue.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<Operation> PrepareEnqueueAsync<T>(
        string name, T value, JsonTypeInfo<T> type, TimeSpan delay = default, CancellationToken cancellationToken = default) =>
        PrepareEnqueueAsync(name, JsonValueSerializer.Serialize(value, type), delay, cancellationToken);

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
        ProducerFor(name).SendAsync(value, due, group: null, cancellationToken).ToApplication();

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
        ScheduleAsync(name, JsonValueSerializer.Serialize(value, type), due, cancellationToken);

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
        ProducerFor(name).AddToTransactionAsync(transaction, value, due, group: null, cancellationToken).ToApplication();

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
        ScheduleAsync(transaction, name, JsonValueSerializer.Serialize(value, type), due, cancellationToken);

    /// <summary>Creates an operation that schedules an item, for a <see cref="Transaction"/> with other writes.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="value">The item.</param>
    /// <param name="due">A delay or a date. Default null, for an item that is ready immediately.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The item's ID, and an operation to be committed once.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<(string Id, Operation Operation)> PrepareScheduleAsync(
        string name, ReadOnlyMemory<byte> value, QueueDueTime? due = null, CancellationToken cancellationToken = default) =>
        ProducerFor(name).PrepareAsync(value, due, group: null, cancellationToken).ToApplication();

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
        PrepareScheduleAsync(name, JsonValueSerializer.Serialize(value, type), due, cancellationToken);

    /// <summary>Deletes an item in any state. A consumer that holds the item loses it, and cannot complete it.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>False if the queue has no such item, for example because it was completed.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask<bool> CancelAsync(string name, string id, CancellationToken cancellationToken = default) =>
        CreateEditor(name).CancelItemAsync(id, cancellationToken).ToApplication();

    /// <summary>Deletes an item when an optimistic transaction commits. If the item is completed first, the transaction runs again.</summary>
    /// <param name="transaction">A transaction on the same store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <returns>False if the queue has no such item.</returns>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<bool> CancelAsync(OptimisticTransaction transaction, string name, string id) =>
        CreateEditor(name).CancelItemAsync(transaction, id).ToApplication();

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
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<QueueItem?> TakeAsync(string name, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        WaitOptions waitOptions = options ?? WaitOptions.Default;
        int? attemptsMax = (waitOptions as TakeOptions)?.AttemptsMax;
        CoordinationRules.ValidateOptions(waitOptions);
        CoordinationRules.ValidatePositiveCount(attemptsMax ?? 1, nameof(TakeOptions.AttemptsMax));
        WaitDeadline deadline = new(_context.TimeProvider, waitOptions.WaitTimeout);
        (string, object) consumerKey = (name, StoreContext.Of(_store).SharingScope);
        while (true)
        {
            if (!_consumers.TryGetValue(consumerKey, out QueueConsumer? consumer))
            {
                if (!_consumers.TryAdd(consumerKey, consumer = new(new OnDemandQueueDispatcher(_consumerContexts.Current, new(name)))))
                    continue;
                _ = RunDispatcherAsync(consumerKey, consumer);
            }
            if (await consumer.TakeAsync(waitOptions, deadline, completion: null, cancellationToken).InPlace() is (var item, IsClosed: false))
                return item;
            _consumers.TryRemove(new(consumerKey, consumer));
        }
    }

    /// <summary>Reads a queue's depth, the age of its oldest ready item, and the number of its dead letters.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<QueueStatus> GetStatusAsync(string name, CancellationToken cancellationToken = default) =>
        await GetStatusAsync(name, isConsumerStarting: false, cancellationToken).InPlace();

    /// <summary>Lists one page of the running, delayed or dead items, with their times and reasons.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="state">The state of the items to list.</param>
    /// <param name="after">The previous page's <see cref="QueueItemPage.Next"/>, or null for the first page.</param>
    /// <param name="limit">The most items on the page, from 1 to 1,000. A page also ends when its values have reached 16 MiB.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<QueueItemPage> ListItemsAsync(
        string name, QueueItemState state, string? after = null, int limit = 100, CancellationToken cancellationToken = default) =>
        CreateInspector(name).ListAsync(state, after, limit, cancellationToken).ToApplication();

    /// <summary>Reads a group's state, its depth and its first item. A group that has no items is reported as empty.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="group">The group.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<QueueGroupStatus> GetGroupStatusAsync(string name, string group, CancellationToken cancellationToken = default) =>
        CreateGroup(name, group).GetStatusAsync(cancellationToken).ToApplication();

    /// <summary>Lists one page of a group's items in all states, in the order of their IDs.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="group">The group.</param>
    /// <param name="after">The previous page's <see cref="QueueItemPage.Next"/>, or null for the first page.</param>
    /// <param name="limit">The most items on the page, from 1 to 1,000. A page also ends when its values have reached 16 MiB.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public ValueTask<QueueItemPage> ListGroupItemsAsync(
        string name, string group, string? after = null, int limit = 100, CancellationToken cancellationToken = default) =>
        CreateGroup(name, group).ListAsync(after, limit, cancellationToken).ToApplication();

    /// <summary>Deletes all items of a group, including its dead letters. A consumer that holds one loses it, and cannot complete it.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="group">The group.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The number of deleted items.</returns>
    /// <remarks>The purge takes several commits. An item that is enqueued meanwhile is either deleted or delivered.</remarks>
    /// <exception cref="RaftKvException">The call failed. Some items may have been deleted, and you can call it again.</exception>
    public ValueTask<long> PurgeGroupAsync(string name, string group, CancellationToken cancellationToken = default) =>
        CreateGroup(name, group).PurgeAsync(cancellationToken).ToApplication();

    /// <summary>Stops the deliveries of a queue on all replicas. Running attempts continue, and producers can still add items.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask PauseAsync(string name, CancellationToken cancellationToken = default) =>
        CreateEditor(name).SetPausedAsync(true, cancellationToken).ToApplication();

    /// <summary>Resumes the deliveries of a paused queue.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask ResumeAsync(string name, CancellationToken cancellationToken = default) =>
        CreateEditor(name).SetPausedAsync(false, cancellationToken).ToApplication();

    /// <summary>Makes a delayed, dead or running item ready. A running attempt is canceled, and is not counted.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The item's ID.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still be applied.</param>
    /// <returns>False if the queue has no such item, or the item is already ready.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the change was applied.</exception>
    public ValueTask<bool> RetryNowAsync(string name, string id, CancellationToken cancellationToken = default) =>
        MakeReadyAsync(name, id, editor => editor.RetryNowAsync(id, claimRevision: null, cancellationToken)).ToApplication();

    /// <summary>Lists a queue's dead letters in the order of their IDs. You can requeue or delete them while you enumerate.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    public async IAsyncEnumerable<DeadLetter> ListDeadLettersAsync(
        string name, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        QueueKeyLayout keyLayout = new(name);
        DeadLetterPager pager = new(_store, keyLayout, keysOnly: false);
        while (await pager.ReadNextAsync(cancellationToken).ConfigureAwait(false) is { } records)
        {
            foreach (KeyValue record in records)
            {
                string id = keyLayout.DeadLetters.IdOf(record);
                if (await _store.GetAsync(keyLayout.ValuesOf(id).Key(id), null, cancellationToken).ConfigureAwait(false) is { } item)
                    yield return new DeadLetter(id, item.Value, DeliveryAttemptRecord.Decode(record));
            }
        }
    }

    /// <summary>Makes a dead letter ready again. Its next delivery is attempt 1.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be requeued.</param>
    /// <returns>False if the queue has no such dead letter.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was requeued.</exception>
    public ValueTask<bool> RequeueDeadLetterAsync(string name, string id, CancellationToken cancellationToken = default) =>
        MakeReadyAsync(name, id, editor => editor.RequeueDeadLetterAsync(id, cancellationToken)).ToApplication();

    /// <summary>Deletes a dead letter permanently.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="id">The <see cref="DeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be deleted.</param>
    /// <returns>False if the queue has no such dead letter.</returns>
    /// <exception cref="RaftKvException">The call failed. <see cref="RaftKvException.Outcome"/> reports whether the item was deleted.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<bool> DeleteDeadLetterAsync(string name, string id, CancellationToken cancellationToken = default) =>
        await CreateEditor(name).DeleteDeadLetterAsync(id, cancellationToken).InPlace();

    /// <summary>Makes all dead letters ready again. Their next delivery is attempt 1.</summary>
    /// <param name="name">The queue's name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The number of requeued items.</returns>
    /// <exception cref="RaftKvException">The call failed. Some items may have been requeued, and you can call it again.</exception>
    public ValueTask<long> RequeueDeadLettersAsync(string name, CancellationToken cancellationToken = default) =>
        MakeReadyAsync(name, id: null, editor => editor.RequeueAllDeadLettersAsync(cancellationToken)).ToApplication();

    /// <summary>Cancels the attempts that are running now, as <see cref="RetryNowAsync"/> does, and returns their number.</summary>
    internal async ValueTask<long> RetryRunningAsync(string name, CancellationToken cancellationToken)
    {
        Dictionary<string, long> claimRevisions = await CreateInspector(name).FindRunningAsync(cancellationToken).InPlace();
        return await MakeReadyAsync(
            name, id: null,
            editor =>
                QueueEditor.ChangeEachAsync(claimRevisions.Keys, id => editor.RetryNowAsync(id, claimRevisions[id], cancellationToken))).InPlace();
    }

    /// <summary>A consumer registers only after it has read all delayed items. It then ends the due delays, so no second scan is needed.</summary>
    internal ValueTask<QueueStatus> GetStatusAsync(string name, bool isConsumerStarting, CancellationToken cancellationToken) =>
        CreateInspector(name).GetStatusAsync(_oldestReadyFinder, isConsumerStarting ? null : _dueItemFinder, _oldestGroupedFinder, cancellationToken);

    /// <summary>Describes a queue's consumers and running items.</summary>
    internal ValueTask<QueueConsumerActivity> GetActivityAsync(string name, CancellationToken cancellationToken = default) =>
        CreateInspector(name).GetActivityAsync(cancellationToken);

    /// <inheritdoc cref="QueueInspector.CountBacklogsAsync"/>
    internal ValueTask<long[]> CountBacklogsAsync(string name, IEnumerable<string> ids, CancellationToken cancellationToken) =>
        CreateInspector(name).CountBacklogsAsync(ids, cancellationToken);

    /// <summary>Creates a hosted handler's consumer, whose dispatcher the caller must run.</summary>
    internal QueueConsumer CreateConsumer(string name, QueueConsumerOptions options, TimeSpan timeToLive) =>
        new(new HostedQueueDispatcher(_consumerContexts.Current, new QueueKeyLayout(name), options, timeToLive));

    // The last producer is reused, so that the waiting calls of an import do not each keep the queue's keys.
    internal QueueProducer ProducerFor(string name) =>
        _lastProducer is { } last && last.QueueName == name ? last : _lastProducer = new(_context, new QueueKeyLayout(name));

    private QueueInspector CreateInspector(string name) => new(_context, new QueueKeyLayout(name), _claimFinder);

    private QueueGroup CreateGroup(string name, string group) => new(_context, new QueueKeyLayout(name), CreateInspector(name), group);

    private QueueEditor CreateEditor(string name) => new(_store, new QueueKeyLayout(name));

    private async Task RunDispatcherAsync((string Name, object SharingScope) consumerKey, QueueConsumer consumer)
    {
        StoreContext.EnterSharingScope(_store);
        if (consumerKey.SharingScope != _store)
        {
            IEnumerable<QueueConsumer> others = _consumers.Where(entry => entry.Key.Name == consumerKey.Name && entry.Value != consumer)
                .Select(static entry => entry.Value);
            foreach (QueueConsumer older in others.OrderByDescending(static other => other.CreatedAt).Skip(IdleDispatchersMax))
                older.Dispatcher.StopWhenIdle();
        }
        await consumer.Dispatcher.RunAsync().InPlace();
        _consumers.TryRemove(new(consumerKey, consumer));
    }

    // Tells the caller's own dispatcher, so that the caller's next take does not depend on a watch. A null ID means many items.
    private async ValueTask<T> MakeReadyAsync<T>(string name, string? id, Func<QueueEditor, ValueTask<T>> edit)
    {
        T result = await edit(CreateEditor(name)).InPlace();
        QueueDispatcher? dispatcher = _consumers.GetValueOrDefault((name, StoreContext.Of(_store).SharingScope))?.Dispatcher;
        if (id is null)
            dispatcher?.InvalidateView();
        else if (result is true)
            dispatcher?.OnItemReturned(id);
        return result;
    }
}
