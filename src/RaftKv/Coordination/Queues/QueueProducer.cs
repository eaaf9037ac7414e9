using System.Diagnostics;
using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Adds items to one queue, directly or as part of the caller's transaction.</summary>
internal sealed class QueueProducer(QueueContext context, QueueKeys keys)
{
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };

    // A claim for a date outlasts the date, so that a consumer of an earlier release is not early if the producer's clock is slightly ahead.
    private static readonly TimeSpan ClockSkewMargin = TimeSpan.FromSeconds(5);

    public async ValueTask<string> SendAsync(ReadOnlyMemory<byte> value, QueueDueTime? dueTime, CancellationToken cancellationToken)
    {
        using Activity? span = QueueTracing.StartSendSpan(keys.Name);
        try
        {
            NewItem item = await CreateAsync(value, dueTime, span, cancellationToken).InPlace();
            try
            {
                await WriteAsync(item.AllWrites, cancellationToken).InPlace();
            }
            catch (InvalidRequestException tooLarge) when (tooLarge.Error == RequestError.RequestTooLarge && item.TracePut is not null)
            {
                // Tracing must not lower the maximum size of an item.
                await WriteAsync(item.Writes, cancellationToken).InPlace();
            }
            return item.Id;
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
        using Activity? span = QueueTracing.StartCreateSpan(keys.Name);
        NewItem item = await CreateAsync(value, dueTime, span, cancellationToken).InPlace();
        foreach (PutOperation put in item.Writes.Cast<PutOperation>())
            transaction.Write(Encoding.UTF8.GetString(put.Key.Span), put.Value.ToArray(), new PutOptions { TimeToLive = put.TimeToLive });
        if (item.TracePut is PutOperation tracePut)
            transaction.AddOptionalPut(tracePut);
        return item.Id;
    }

    public async ValueTask<(string Id, Operation Operation)> PrepareAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? dueTime, CancellationToken cancellationToken)
    {
        using Activity? span = QueueTracing.StartCreateSpan(keys.Name);
        NewItem item = await CreateAsync(value, dueTime, span, cancellationToken).InPlace();
        Operation untracedWrite = item.Writes is [var singleWrite] ? singleWrite : Operation.Nested(Transaction.Always(item.Writes));
        return (item.Id, item.TracePut is null
            ? untracedWrite
            : new TransactionOperation(Transaction.Always(item.AllWrites)) { WithoutOptionalWrites = untracedWrite });
    }

    private async ValueTask WriteAsync(Operation[] writes, CancellationToken cancellationToken)
    {
        if (writes is [PutOperation singleWrite])
            await context.Store.PutAsync(singleWrite.Key, singleWrite.Value, cancellationToken: cancellationToken).InPlace();
        else
            await context.Store.TryCommitAsync(Transaction.Always(writes), cancellationToken).InPlace();
    }

    private async ValueTask<NewItem> CreateAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? dueTime, Activity? span, CancellationToken cancellationToken)
    {
        TimeSpan delay = dueTime?.Date - context.Now is { Ticks: > 0 } untilDue ? untilDue : dueTime?.Delay ?? TimeSpan.Zero;
        QueueKeys.CheckDelay(delay);
        RangeResult revisionProbe = await context.Store.RangeAsync(KeyRange.Single(keys.Name), CountOnly, cancellationToken).InPlace();
        DateTimeOffset now = context.Now;
        // A date is rounded up to a whole millisecond.
        string id = context.IdGenerator.NextId(revisionProbe.Revision, dueTime?.Date?.AddTicks(TimeSpan.TicksPerMillisecond - 1) ?? now + delay);
        Operation[] delayWrites = dueTime?.Date is not null
            ? DelayUntilDateOperations(id, now, delay)
            : delay > TimeSpan.Zero ? [keys.DelayOperation(id, now, delay)] : [];
        span?.SetTag(QueueTracing.IdTag, id);
        Operation? tracePut = span is null ? null : Operation.Put(keys.Attempts.Key(id + QueueKeys.TraceSuffix), QueueTracing.Encode(span));
        return new NewItem(id, [Operation.Put(keys.Items.Key(id), value), .. delayWrites], tracePut);
    }

    private Operation[] DelayUntilDateOperations(string id, DateTimeOffset now, TimeSpan delay) =>
    [
        Operation.Put(
            keys.Claims.Key(id), new ClaimRecord(QueueItemState.Delayed, now, QueueItemId.DueTimeOf(id), ClaimRecord.AbsoluteDateMarker).Encode(),
            new PutOptions { TimeToLive = delay + ClockSkewMargin }),
        Operation.Put(keys.Attempts.Key(id + QueueKeys.DateSuffix), default),
    ];

    private sealed record NewItem(string Id, Operation[] Writes, Operation? TracePut)
    {
        public Operation[] AllWrites => TracePut is null ? Writes : [.. Writes, TracePut];
    }
}
