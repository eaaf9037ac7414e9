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

    public async ValueTask<string> SendAsync(ReadOnlyMemory<byte> value, QueueDueTime? due, CancellationToken cancellationToken)
    {
        using Activity? span = QueueTracing.StartSendSpan(keys.Name);
        try
        {
            NewItem item = await CreateAsync(value, due, span, cancellationToken).InPlace();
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
        OptimisticTransaction transaction, ReadOnlyMemory<byte> value, QueueDueTime? due, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        using Activity? span = QueueTracing.StartCreateSpan(keys.Name);
        NewItem item = await CreateAsync(value, due, span, cancellationToken).InPlace();
        foreach (PutOperation put in item.Writes.Cast<PutOperation>())
            transaction.Write(Encoding.UTF8.GetString(put.Key.Span), put.Value.ToArray(), new PutOptions { TimeToLive = put.TimeToLive });
        if (item.TracePut is PutOperation tracePut)
            transaction.AddOptionalPut(tracePut);
        return item.Id;
    }

    public async ValueTask<(string Id, Operation Operation)> PrepareAsync(
        ReadOnlyMemory<byte> value, QueueDueTime? due, CancellationToken cancellationToken)
    {
        using Activity? span = QueueTracing.StartCreateSpan(keys.Name);
        NewItem item = await CreateAsync(value, due, span, cancellationToken).InPlace();
        Operation untraced = item.Writes is [var single] ? single : Operation.Nested(Transaction.Always(item.Writes));
        return (item.Id, item.TracePut is null
            ? untraced
            : new TransactionOperation(Transaction.Always(item.AllWrites)) { WithoutOptionalWrites = untraced });
    }

    private async ValueTask WriteAsync(Operation[] writes, CancellationToken cancellationToken)
    {
        if (writes is [PutOperation single])
            await context.Store.PutAsync(single.Key, single.Value, cancellationToken: cancellationToken).InPlace();
        else
            await context.Store.TryCommitAsync(Transaction.Always(writes), cancellationToken).InPlace();
    }

    private async ValueTask<NewItem> CreateAsync(ReadOnlyMemory<byte> value, QueueDueTime? due, Activity? span, CancellationToken cancellationToken)
    {
        TimeSpan delay = due?.Date - context.Now is { Ticks: > 0 } untilDue ? untilDue : due?.Delay ?? TimeSpan.Zero;
        QueueKeys.CheckDelay(delay);
        RangeResult read = await context.Store.RangeAsync(KeyRange.Single(keys.Name), CountOnly, cancellationToken).InPlace();
        DateTimeOffset now = context.Now;
        // A date is rounded up to a whole millisecond.
        string id = context.IdGenerator.Next(read.Revision, due?.Date?.AddTicks(TimeSpan.TicksPerMillisecond - 1) ?? now + delay);
        Operation[] delayWrites = due?.Date is not null
            ? DelayUntilDate(id, now, delay)
            : delay > TimeSpan.Zero ? [keys.DelayOperation(id, now, delay)] : [];
        span?.SetTag(QueueTracing.IdTag, id);
        Operation? tracePut = span is null ? null : Operation.Put(keys.Attempts.Key(id + QueueKeys.TraceSuffix), QueueTracing.Encode(span));
        return new NewItem(id, [Operation.Put(keys.Items.Key(id), value), .. delayWrites], tracePut);
    }

    private Operation[] DelayUntilDate(string id, DateTimeOffset now, TimeSpan delay) =>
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
