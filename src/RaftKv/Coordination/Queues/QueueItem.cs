using System.Runtime.CompilerServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Storage;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>A queue item that this consumer holds exclusively. If it is released or lost before completion, it is delivered again.</summary>
public sealed class QueueItem : Hold
{
    private readonly QueueContext _context;
    private readonly QueueKeyLayout _keyLayout;
    private readonly UnfinishedAttemptResolver _resolver;
    private readonly ClaimedItem _claimedItem;
    private readonly bool _continuesGroupAfterDeadLetter;

    internal QueueItem(
        QueueContext context, QueueKeyLayout keyLayout, UnfinishedAttemptResolver resolver, ClaimedItem claimedItem, ReadOnlyMemory<byte> value,
        TakeOptions? options)
        : base(claimedItem.Claim)
    {
        (_context, _keyLayout, _resolver, _claimedItem, Id, Value) = (context, keyLayout, resolver, claimedItem, claimedItem.Item.Id, value);
        DeliveryAttemptRecord previousAttempts = claimedItem.Item.Attempts!.Value;
        (Attempt, PreviousReason) = (previousAttempts.ForNextAttempt().Count, previousAttempts.ApplicationReason);
        (IsLastAttempt, _continuesGroupAfterDeadLetter) = (Attempt >= options?.AttemptsMax, options?.ContinuesGroupAfterDeadLetter == true);
    }

    /// <summary>Identifies the item within its queue. It stays the same in every attempt, and for a dead letter.</summary>
    public string Id { get; }

    /// <summary>The group with which the item was enqueued, or null.</summary>
    public string? Group => QueueItemIdCodec.GroupOf(Id);

    /// <summary>
    /// A number that is above those of all earlier items of the group, and stays the same through retries and requeues. A receiver can reject a late
    /// duplicate by keeping the highest number of each group.
    /// </summary>
    /// <value>0 for an item without a group. The numbers have gaps.</value>
    public long SequenceNumber => _claimedItem.Item.Ticket?.Position.SequenceNumber ?? 0;

    /// <summary>The value that was enqueued.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span);

    /// <summary>The number of this delivery, starting at 1. Deliveries to consumers that crashed are included.</summary>
    public int Attempt { get; }

    /// <summary>Whether the item becomes a dead letter unless this attempt completes it. See <see cref="TakeOptions.AttemptsMax"/>.</summary>
    public bool IsLastAttempt { get; }

    /// <summary>The reason that the previous attempt passed to <see cref="AbandonAsync"/>, or null.</summary>
    public string? PreviousReason { get; }

    internal string? TraceContext { get; init; }

    /// <summary>The next item of the group, as of the start of this attempt.</summary>
    internal BacklogEntry? Successor { get; init; }

    /// <summary>Writes that are committed when the item is given back.</summary>
    internal Operation[] ExtraWritesOnRequeue { get; set; } = [];

    /// <summary>Marks the item as processed, and removes it from the queue.</summary>
    /// <param name="results">Operations that run in the same transaction as the removal, so that they take effect exactly once.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be completed.</param>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, this consumer no longer holds the item, and nothing was written. For other errors, see
    /// <see cref="RaftKvException.Outcome"/>.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask CompleteAsync(IReadOnlyList<Operation>? results = null, CancellationToken cancellationToken = default) =>
        await TryCompleteAsync(Transaction.Always(results ?? []), cancellationToken).InPlace();

    /// <summary>Completes the item and commits a transaction atomically, if the transaction's conditions are true.</summary>
    /// <param name="transaction">The conditions and the writes.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be completed.</param>
    /// <returns>False if a condition is false. Then nothing was written, and this consumer still holds the item.</returns>
    /// <exception cref="ArgumentException">The transaction has an <see cref="Transaction.Else"/> branch.</exception>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, this consumer no longer holds the item, and nothing was written. For other errors, see
    /// <see cref="RaftKvException.Outcome"/>.
    /// </exception>
    public ValueTask<bool> TryCompleteAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        if (transaction.Failure.Count > 0)
        {
            throw new ArgumentException(
                "The transaction must not have an Else branch, because a false condition writes nothing. If you need an Else branch, wrap the "
                + "transaction in Operation.Nested.", nameof(transaction));
        }
        return CompleteAndAnnounceAsync(BuildCompletion(transaction), cancellationToken).ToApplication();
    }

    /// <summary>Gives the item back, so that it is delivered again after a delay. After its last attempt, it becomes a dead letter instead.</summary>
    /// <param name="delay">The minimum time until the next delivery.</param>
    /// <param name="reason">Why the attempt failed. The first 500 characters are kept for the next consumer or the dead letter.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be given back.</param>
    /// <exception cref="InvalidRequestException">The delay is negative or longer than 100 years.</exception>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, this consumer no longer holds the item, and nothing was written. For other errors, see
    /// <see cref="RaftKvException.Outcome"/>.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask AbandonAsync(TimeSpan delay = default, string? reason = null, CancellationToken cancellationToken = default)
    {
        QueueKeyLayout.ValidateDelay(delay);
        await TryReturnAsync(new QueueItemReturn(delay, reason), Transaction.Always(), cancellationToken).InPlace();
    }

    /// <summary>Gives the item back or makes it a dead letter, together with the caller's writes.</summary>
    /// <returns>False if one of the caller's conditions is false. Then nothing was written.</returns>
    internal async ValueTask<bool> TryReturnAsync(QueueItemReturn outcome, Transaction transaction, CancellationToken cancellationToken)
    {
        (bool isDead, TimeSpan delay, ReadyQueueItem item) = (outcome.MakesDeadLetter(this), outcome.Delay ?? default, _claimedItem.Item);
        DeliveryAttemptRecord record = new(
            outcome.CountsAttempt ? Attempt : Attempt - 1, outcome.Reason, IsPostponed: outcome.IsPostponement && !isDead);
        Operation[] writes = isDead
            ? _keyLayout.OperationsToDeadLetterItem(Id, record, _context.Now)
            :
            [
                _keyLayout.OperationToStoreAttempts(Id, record with { EndedWithoutReason = outcome.Reason is null }),
                delay > TimeSpan.Zero
                    ? _keyLayout.OperationToDelayItem(Id, _context.Now, delay, item.Ticket)
                    : _keyLayout.Claims.CreateDeleteOperation(Id),
                .. ExtraWritesOnRequeue,
            ];
        if (item.Ticket is not null)
        {
            writes =
            [
                .. writes, Operation.Delete(_keyLayout.Groups.RunningKeyOf(Id)),
                .. record.IsPostponed
                    ? [_keyLayout.Groups.Blockers.CreateDeleteOperation(Id)]
                    : _keyLayout.Groups.OperationsAfterFailure(item, record, isDead, _continuesGroupAfterDeadLetter),
            ];
        }
        Transaction change = WhileHeld(transaction.Compares, [.. writes, .. transaction.Success]);
        bool isReturned = await EndClaimAsync(change, ReservedSpaceAccessReason.CleanupStep, cancellationToken).InPlace();
        if (isReturned && !isDead && delay == TimeSpan.Zero)
            _resolver.OnReady(Id);
        return isReturned;
    }

    /// <summary>Builds the transaction that removes the item, together with the caller's conditions and writes.</summary>
    internal Transaction BuildCompletion(Transaction transaction) => WhileHeld(transaction.Compares,
    [
        .. _claimedItem.Item.Ticket is { } ticket
            ? _keyLayout.Groups.OperationsToComplete(Id, ticket, Successor, transaction.Success)
            : [_keyLayout.Items.CreateDeleteOperation(Id)],
        _keyLayout.Claims.CreateDeleteOperation(Id), _keyLayout.DeleteAttemptRecordsOperation(Id), .. transaction.Success,
    ]);

    /// <summary>Reads whether the item is gone, and has left no key with its lease. Only then may the lease be used again.</summary>
    internal async ValueTask<bool> IsRemovedAsync() => await _context.Store.CountAsync(_keyLayout.ValuesOf(Id).SingleKeyRange(Id)).InPlace() == 0
        && !(QueueItemIdCodec.HasGroup(Id)
            && (await _context.Store.GetAsync(_keyLayout.Groups.RunningKeyOf(Id).Start).InPlace())?.Lease == WaitEntry.Lease.Id);

    /// <summary>Sends the result of <see cref="BuildCompletion"/> alone.</summary>
    internal ValueTask<bool> CommitCompletionAsync(Transaction completion, CancellationToken cancellationToken)
    {
        // The completion of an item in a group replaces its ticket and its group's mark, and deletes the successor's key in the backlog.
        bool freesSpace = completion.PutBytesMax < ((QueueItemIdCodec.HasGroup(Id) ? 4 : 1) * _keyLayout.Items.Key(Id).Length) + Value.Length;
        return EndClaimAsync(
            completion, freesSpace ? ReservedSpaceAccessReason.FreesSpace : ReservedSpaceAccessReason.CleanupStep, cancellationToken);
    }

    /// <summary>Gives the item back without counting the attempt, even if it is lost. It does nothing if the attempt has an outcome.</summary>
    /// <returns>A task that completes when the attempt is taken back. During an outage, that is when the store is available again.</returns>
    internal async ValueTask<Task> ReleaseUncountedAsync() =>
        (await _resolver.ReleaseAsync(_claimedItem, _claimedItem.Item.Attempts!.Value, ExtraWritesOnRequeue).InPlace()).Resolved;

    private protected override async ValueTask<ReleaseOutcome> EndHoldAsync(bool needsOutcome) =>
        (await _resolver.ReleaseAsync(_claimedItem, new DeliveryAttemptRecord(Attempt, null, EndedWithoutReason: true)).InPlace()).Outcome;

    // The caller's next take should find the group's next item in its place, even if the watch is behind.
    private async ValueTask<bool> CompleteAndAnnounceAsync(Transaction completion, CancellationToken cancellationToken)
    {
        bool isCompleted = await CommitCompletionAsync(completion, cancellationToken).InPlace();
        if (isCompleted && QueueItemIdCodec.HasGroup(Id))
            _resolver.OnReady(Successor?.Id ?? Id);
        return isCompleted;
    }

    // The conditions are merged instead of nested, because nesting would reduce the caller's share of TransactionOperationsMax.
    private Transaction WhileHeld(IReadOnlyList<Compare> conditions, Operation[] writes) =>
        new([Guard, WaitEntry.KeyHasLeaseCondition, .. conditions], writes, failure: []);

    // Commits a transaction that deletes the claim or detaches it from this consumer's lease.
    private async ValueTask<bool> EndClaimAsync(Transaction transaction, ReservedSpaceAccessReason reason, CancellationToken cancellationToken)
    {
        using ReservedSpaceAccessScope reserveScope = new(reason);
        WaitEntry.IsHolderDeletingKey = true;
        try
        {
            if (await WaitEntry.Store.TryCommitAsync(transaction, cancellationToken).InPlace() is { Succeeded: false })
            {
                // This throws if the item is no longer held. Otherwise one of the caller's conditions was false.
                await TransactAsync(Transaction.Always(), cancellationToken).InPlace();
                return false;
            }
            WaitEntry.OnKeyDeleted();
            return true;
        }
        finally
        {
            WaitEntry.IsHolderDeletingKey = false;
        }
    }
}
