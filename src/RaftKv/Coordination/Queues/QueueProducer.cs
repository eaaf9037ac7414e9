using System.Diagnostics;
using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Adds items to one queue, directly or as part of the caller's transaction.</summary>
internal sealed class QueueProducer(QueueContext context, QueueKeyLayout keyLayout)
{
    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };

    // A claim for a date outlasts the date, so that a consumer of an earlier release is not early if the producer's clock is slightly ahead.
    private static readonly TimeSpan ClockSkewMargin = TimeSpan.FromSeconds(5);

    public async ValueTask<string> SendAsync(ReadOnlyMemory<byte> value, QueueDueTime? dueTime, CancellationToken cancellationToken)
    {
        using Activity? span = QueueTracing.StartSendSpan(keyLayout.QueueName);
        try
        {
            NewItemWrites itemWrites = await BuildItemWritesAsync(value, dueTime, span, cancellationToken).InPlace();
            try
            {
                await WriteAsync(itemWrites.AllWrites, cancellationToken).InPlace();
            }
            catch (InvalidRequestException tooLargeError) when (tooLargeError.Error == RequestError.RequestTooLarge
                && itemWrites.TraceContextPut is not null)
            {
                // Tracing must not lower the maximum size of an item.
                await WriteAsync(itemWrites.RequiredWrites, cancellationToken).InPlace();
            }
            return itemWrites.Id;
        }
        catch (Exception failure)
        {
            QueueTracing.RecordFailure(span, failure);
            throw;
        }
    }

    public async ValueTask<string> AddToTransactionAsync(
        OptimisticTransaction transaction, ReadOnlyMemory<byte> value, QueueDueTime? dueTime, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        using Activity? span = QueueTracing.StartCreateSpan(keyLayout.QueueName);
        NewItemWrites itemWrites = await BuildItemWritesAsync(value, dueTime, span, cancellationToken).InPlace();
        foreach (PutOperation put in itemWrites.RequiredWrites.Cast<PutOperation>())
            transaction.BufferWrite(Encoding.UTF8.GetString(put.Key.Span), put.Value.ToArray(), new PutOptions { TimeToLive = put.TimeToLive });
        if (itemWrites.TraceContextPut is PutOperation tracePut)
            transaction.AddBestEffortPut(tracePut);
        return itemWrites.Id;
    }

    public async ValueTask<(string Id, Operation Operation)> PrepareAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? dueTime, CancellationToken cancellationToken)
    {
        using Activity? span = QueueTracing.StartCreateSpan(keyLayout.QueueName);
        NewItemWrites itemWrites = await BuildItemWritesAsync(value, dueTime, span, cancellationToken).InPlace();
        Operation untracedWrite = itemWrites.RequiredWrites is [var singleWrite]
            ? singleWrite
            : Operation.Nested(Transaction.Always(itemWrites.RequiredWrites));
        return (itemWrites.Id, itemWrites.TraceContextPut is null
            ? untracedWrite
            : new TransactionOperation(Transaction.Always(itemWrites.AllWrites)) { WithoutOptionalWrites = untracedWrite });
    }

    private async ValueTask WriteAsync(Operation[] writes, CancellationToken cancellationToken)
    {
        if (writes is [PutOperation singleWrite])
            await context.Store.PutAsync(singleWrite.Key, singleWrite.Value, cancellationToken: cancellationToken).InPlace();
        else
            await context.Store.TryCommitAsync(Transaction.Always(writes), cancellationToken).InPlace();
    }

    private async ValueTask<NewItemWrites> BuildItemWritesAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? dueTime, Activity? span, CancellationToken cancellationToken)
    {
        TimeSpan delay = dueTime?.Date - context.Now is { Ticks: > 0 } untilDue ? untilDue : dueTime?.Delay ?? TimeSpan.Zero;
        QueueKeyLayout.ValidateDelay(delay);
        RangeResult revisionProbe = await context.Store.RangeAsync(
            KeyRange.Single(keyLayout.QueueName), CountOnlyOptions, cancellationToken).InPlace();
        DateTimeOffset now = context.Now;
        // A date is rounded up to a whole millisecond.
        string id = context.IdGenerator.NextId(revisionProbe.Revision, dueTime?.Date?.AddTicks(TimeSpan.TicksPerMillisecond - 1) ?? now + delay);
        Operation[] delayWrites = dueTime?.Date is not null
            ? DelayUntilDateOperations(id, now, delay)
            : delay > TimeSpan.Zero ? [keyLayout.OperationToDelayItem(id, now, delay)] : [];
        span?.SetTag(QueueTracing.MessageIdTag, id);
        Operation? tracePut = span is null
            ? null
            : Operation.Put(keyLayout.Attempts.Key(id + QueueKeyLayout.TraceContextKeySuffix), QueueTracing.EncodeTraceContext(span));
        return new NewItemWrites(id, [Operation.Put(keyLayout.Items.Key(id), value), .. delayWrites], tracePut);
    }

    private Operation[] DelayUntilDateOperations(string id, DateTimeOffset now, TimeSpan delay) =>
    [
        Operation.Put(
            keyLayout.Claims.Key(id),
            new QueueItemClaimRecord(QueueItemState.Delayed, now, QueueItemIdCodec.DueTimeOf(id), QueueItemClaimRecord.AbsoluteDateMarker).Encode(),
            new PutOptions { TimeToLive = delay + ClockSkewMargin }),
        Operation.Put(keyLayout.Attempts.Key(id + QueueKeyLayout.DueDateKeySuffix), default),
    ];

    private sealed record NewItemWrites(string Id, Operation[] RequiredWrites, Operation? TraceContextPut)
    {
        public Operation[] AllWrites => TraceContextPut is null ? RequiredWrites : [.. RequiredWrites, TraceContextPut];
    }
}
