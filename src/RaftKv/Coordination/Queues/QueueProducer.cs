using System.Text;
using RaftKv.Calls;
using RaftKv.Node.Limits;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Adds items to one queue, directly or as part of the caller's transaction.</summary>
internal sealed class QueueProducer(QueueContext context, QueueKeyLayout keyLayout)
{
    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };
    private static readonly RangeOptions LocalCountOptions = new() { CountOnly = true, Serializable = true };

    // A claim for a date outlasts the date, so that the item is still listed as delayed if the producer's clock is slightly ahead.
    private static readonly TimeSpan ClockSkewMargin = TimeSpan.FromSeconds(5);

    private static long _lastPlaceholderId;

    public string QueueName => keyLayout.QueueName;

    // A waiting item has no ID yet. Like its future key, a unique placeholder overlaps the ranges around the queue, but no other item.
    private LazyWriteKeys NewItemKeys => new(this, static producer => new WriteKeys().Add(((QueueProducer)producer).NextPlaceholder()));

    public async ValueTask<string> SendAsync(ReadOnlyMemory<byte> value, QueueDueTime? dueTime, string? group, CancellationToken cancellationToken)
    {
        using GuardedActivity? span = QueueTracing.StartSendSpan(keyLayout.QueueName);
        try
        {
            // The caller may reuse its buffer after the call returns.
            value = value.ToArray();
            WriteQueues? queues = StoreContext.Of(context.Store).WriteQueues;
            using AdmissionTicket? ticket = queues is null ? null : await queues.AdmitAsync(value.Length, NewItemKeys, cancellationToken).InPlace();
            ticket?.ShareWithLaterSteps();
            StoreCallDeadline deadline = queues?.Timeout.DeadlineOf(ticket!) ?? default;
            (string id, Operation[] writes) = await deadline.WithDeadline(
                BuildWritesAsync(value, dueTime, group, span, transaction: null, isCommittedLater: false, cancellationToken),
                WriteOutcome.NotApplied).InPlace();
            // The trace context is added here, so that it also passes through a decorator that rewrites keys.
            if (span is not null)
                await CommitExtensions.NullIfResponseLostAsync(
                    OptionalPutSender.SendAsync(context.Store, Transaction.Always(writes), cancellationToken)).InPlace();
            else if (writes is [PutOperation singleWrite])
                await context.Store.PutAsync(singleWrite.Key, singleWrite.Value, cancellationToken: cancellationToken).InPlace();
            else
                await context.Store.TryCommitAsync(Transaction.Always(writes), cancellationToken).InPlace();
            return id;
        }
        catch (Exception failure)
        {
            QueueTracing.RecordFailure(span?.Activity, failure);
            throw;
        }
    }

    public async ValueTask<string> AddToTransactionAsync(
        OptimisticTransaction transaction, ReadOnlyMemory<byte> value, QueueDueTime? dueTime, string? group, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        using GuardedActivity? span = QueueTracing.StartCreateSpan(keyLayout.QueueName);
        (string id, Operation[] writes) =
            await BuildWritesAsync(value.ToArray(), dueTime, group, span, transaction, isCommittedLater: true, cancellationToken).InPlace();
        // The transaction writes in key order, so this key keeps the items in the order of the calls.
        transaction.BufferPrepared(keyLayout.Items.KeyText(id), writes[0]);
        foreach (PutOperation put in writes.Skip(1).Cast<PutOperation>())
            transaction.BufferPrepared(Encoding.UTF8.GetString(put.Key.Span), put);
        return id;
    }

    public async ValueTask<(string Id, Operation Operation)> PrepareAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? dueTime, string? group, CancellationToken cancellationToken)
    {
        using GuardedActivity? span = QueueTracing.StartCreateSpan(keyLayout.QueueName);
        (string id, Operation[] writes) =
            await BuildWritesAsync(value, dueTime, group, span, transaction: null, isCommittedLater: true, cancellationToken).InPlace();
        return (id, writes is [var singleWrite] ? singleWrite : Operation.Nested(Transaction.Always(writes)));
    }

    private async Task<(string Id, Operation[] Writes)> BuildWritesAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? dueTime, string? group, GuardedActivity? span, OptimisticTransaction? transaction,
        bool isCommittedLater, CancellationToken cancellationToken)
    {
        string? escapedGroup = group is null ? null : QueueItemIdCodec.EscapeGroup(group);
        TimeSpan delay = dueTime?.Date - context.Now is { Ticks: > 0 } untilDue ? untilDue : dueTime?.Delay ?? TimeSpan.Zero;
        QueueKeyLayout.ValidateDelay(delay);
        cancellationToken.ThrowIfCancellationRequested();
        if (transaction?.FeatureState is not EnqueueSequence sequence)
        {
            sequence = context.IdGenerator.SequenceOf(transaction?.SnapshotRevision ?? await ReadRevisionAsync(cancellationToken).InPlace());
            // With one sequence for the whole transaction, its items' keys sort in call order.
            sequence = transaction?.KeepFirstFeatureState(sequence) ?? sequence;
        }
        DateTimeOffset now = context.Now;
        // A date is rounded up to a whole millisecond.
        string id = context.IdGenerator.NextId(sequence, dueTime?.Date?.AddTicks(TimeSpan.TicksPerMillisecond - 1) ?? now + delay);
        if (escapedGroup is not null)
            id = QueueItemIdCodec.WithGroup(id, escapedGroup);
        Operation[] delayWrites = dueTime?.Date is not null
            ? DelayUntilDateOperations(id, now, delay)
            : delay > TimeSpan.Zero ? [keyLayout.OperationToDelayItem(id, now, delay, ticket: null, isCommittedLater)] : [];
        span?.SetTag(QueueTracing.MessageIdTag, id);
        Operation? tracePut = span is null ? null : Operation.Put(keyLayout.TraceContextKey(id), QueueTracing.EncodeTraceContext(span.Activity));
        return (id, [new PreparedQueueItem(keyLayout, id, value, tracePut).ToOperation(), .. delayWrites]);
    }

    private KeyRange NextPlaceholder() =>
        StoreContext.Of(context.Store).KeyPrefix.AddTo(keyLayout.Items.SingleKeyRange($"{Interlocked.Increment(ref _lastPlaceholderId):x}"));

    // A far older revision would put the item ahead of a backlog in lists and in the queue's age, and make consumers read further ahead.
    private async ValueTask<long> ReadRevisionAsync(CancellationToken cancellationToken)
    {
        RangeOptions options = StoreContext.Of(context.Store).HasRecentCopy ? LocalCountOptions : CountOnlyOptions;
        // Any key gives the revision. This one is within the prefix that the producer needs permission for.
        return (await context.Store.RangeAsync(keyLayout.Items.SingleKeyRange(""), options, cancellationToken).InPlace()).Revision;
    }

    private Operation[] DelayUntilDateOperations(string id, DateTimeOffset now, TimeSpan delay) =>
    [
        Operation.Put(
            keyLayout.Claims.Key(id),
            new QueueItemClaimRecord(QueueItemState.Delayed, now, QueueItemIdCodec.DueTimeOf(id), QueueItemClaimRecord.AbsoluteDateMarker).Encode(),
            new PutOptions { TimeToLive = delay + ClockSkewMargin }),
        Operation.Put(keyLayout.Attempts.Key(id + QueueKeyLayout.DueDateKeySuffix), default),
    ];
}
