using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>A lock, semaphore slot, leadership, partition or queue item that is held until it is released or its lease expires.</summary>
/// <remarks>
/// The lease is renewed automatically. A process that resumes after a long pause may run code before <see cref="Lost"/> is canceled. To protect
/// writes in that case, use <see cref="TransactAsync"/> for this store, and pass <see cref="FencingToken"/> to other systems.
/// </remarks>
public abstract class Hold : IAsyncDisposable
{
    private readonly WaitQueueEntry _entry;

    private protected Hold(WaitQueueEntry entry)
    {
        _entry = entry;
        entry.MarkAcquired();
    }

    /// <summary>
    /// A number that increases with each new holder: the store revision at which this holder asked for the hold. Another system can keep out former
    /// holders by rejecting tokens lower than the highest it has seen.
    /// </summary>
    public long FencingToken => _entry.CreateRevision;

    /// <summary>Canceled when the hold is released or can no longer be relied on. This happens before the lease can expire.</summary>
    /// <remarks>
    /// Callbacks registered on the token run on the thread pool. If someone deletes the holder's key or revokes its lease, the next waiter acquires
    /// the hold immediately, and the token is canceled shortly afterward.
    /// </remarks>
    public CancellationToken Lost => _entry.HolderLostToken;

    /// <summary>
    /// Whether the hold is still valid. This checks the clock, so it is accurate after a process pause, when <see cref="Lost"/> may lag.
    /// </summary>
    public bool IsHeld => _entry.IsHeld;

    /// <summary>A transaction condition that fails once another caller can acquire the hold. Use it only with the same store.</summary>
    public Compare Guard => _entry.CreateRevisionGuard;

    internal WaitQueueEntry WaitEntry => _entry;

    /// <summary>Runs a transaction on the same store, provided that the hold is still valid. The check and the transaction are atomic.</summary>
    /// <param name="transaction">The transaction. It may have its own conditions.</param>
    /// <param name="cancellationToken">Cancels the wait. A write may still be applied.</param>
    /// <returns>The result of the transaction.</returns>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, the hold was released or lost, and nothing was written.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        TransactionResult guardedResult = await _entry.Store.TransactAsync(
            Transaction.When(Guard, _entry.KeyHasLeaseCondition).Then(Operation.Nested(transaction)), cancellationToken).InPlace();
        if (guardedResult.Succeeded)
            return (TransactionResult)guardedResult.Results[0];
        _entry.MarkLost();
        throw new RaftKvException("The lock, leadership, partition or queue item is no longer held. Nothing was written.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.LeaseNotFound,
        };
    }

    /// <summary>Releases the hold. It cancels <see cref="Lost"/> first, and then lets the next waiter acquire the hold.</summary>
    /// <returns>The outcome. Only <see cref="ReleaseOutcome.Released"/> confirms that the hold was valid until this call.</returns>
    /// <remarks>Without a quorum, the call returns shortly after the request timeout, and the hold expires after its time to live.</remarks>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<ReleaseOutcome> ReleaseAsync() => await EndHoldAsync(needsOutcome: true).InPlace();

    /// <summary>
    /// Releases the hold. This is faster than <see cref="ReleaseAsync"/>, because it does not determine the outcome. A second call does nothing.
    /// </summary>
    [SuppressMessage("Usage", "CA1816", Justification = "Nobody else can derive from it, and there is no finalizer.")]
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask DisposeAsync() => await EndHoldAsync(needsOutcome: false).InPlace();

    // The result may be pooled, and can then be awaited only once. It is therefore never returned to the application.
    private protected virtual ValueTask<ReleaseOutcome> EndHoldAsync(bool needsOutcome) => _entry.ReleaseAsync(needsOutcome);
}
