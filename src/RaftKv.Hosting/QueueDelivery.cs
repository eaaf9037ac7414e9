using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Hosting;

/// <summary>One attempt of an <see cref="IQueueHandler{T}"/> to process an item. This class is thread-safe.</summary>
/// <typeparam name="T">The type of the item.</typeparam>
public sealed class QueueDelivery<T>
{
    /// <summary>Creates a delivery for a unit test of a handler. By default, it is the first attempt.</summary>
    /// <param name="value">The item.</param>
    public QueueDelivery(T value) => Value = value;

    internal QueueDelivery(QueueItem item, T value) => (Value, Id, Attempt, PreviousReason, IsLastAttempt, FencingToken, Group, SequenceNumber) =
        (value, item.Id, item.Attempt, item.PreviousReason, item.IsLastAttempt, item.FencingToken, item.Group, item.SequenceNumber);

    /// <inheritdoc cref="QueueItem.Id"/>
    public string Id { get; init; } = "";

    /// <inheritdoc cref="QueueItem.Group"/>
    public string? Group { get; init; }

    /// <inheritdoc cref="QueueItem.SequenceNumber"/>
    public long SequenceNumber { get; init; }

    /// <summary>The value that was enqueued.</summary>
    public T Value { get; }

    /// <inheritdoc cref="QueueItem.Attempt"/>
    public int Attempt { get; init; } = 1;

    /// <summary>The exception that ended the previous attempt, or the reason for its postponement. Null after a crash, and at first.</summary>
    public string? PreviousReason { get; init; }

    /// <summary>Whether the item becomes a dead letter if this attempt fails.</summary>
    public bool IsLastAttempt { get; init; }

    /// <summary>
    /// A number that increases with each attempt. Another system can keep out former attempts by rejecting tokens lower than the highest it has seen.
    /// </summary>
    public long FencingToken { get; init; }

    /// <summary>The transactions passed to <c>CommitOnCompletion</c> so far, combined into one. A unit test can inspect or run it.</summary>
    public Transaction CompletionTransaction => CompletionWrites.Combine();

    /// <summary>The functions that were passed to <c>CommitOnCompletion</c> so far. A unit test can run them with <c>TransactAsync</c>.</summary>
    public IReadOnlyList<Func<OptimisticTransaction, Task>> CompletionFunctions => CompletionWrites.Functions;

    /// <summary>The delay that was passed to <see cref="Postpone"/>, or null. A unit test can inspect it.</summary>
    public TimeSpan? PostponedBy => Outcome?.Delay;

    /// <summary>The reason that was passed to <see cref="DeadLetter"/>, or null. A unit test can inspect it.</summary>
    public string? DeadLetterReason => Outcome is { Delay: null } outcome ? outcome.Reason : null;

    internal CompletionTransactionBuilder CompletionWrites { get; } = new();

    /// <summary>What happens instead of the completion, or null.</summary>
    internal QueueItemReturn? Outcome { get; private set; }

    /// <summary>
    /// Delivers the item again after a delay, instead of completing it when the handler returns. It frees its slot meanwhile, but holds its group.
    /// </summary>
    /// <param name="delay">The minimum time until the next delivery. The item then waits behind those that are already queued.</param>
    /// <param name="countsAttempt">Whether this attempt counts toward <see cref="QueueHandlerOptions.AttemptsMax"/>.</param>
    /// <param name="reason">The text for operators, and for the next <see cref="PreviousReason"/>. The first 500 characters are kept.</param>
    /// <remarks>The writes of <c>CommitOnCompletion</c> are committed with the postponement. If the handler throws, neither takes effect.</remarks>
    /// <exception cref="InvalidRequestException">The delay is negative or longer than 100 years.</exception>
    /// <exception cref="InvalidOperationException">The handler has already chosen an outcome, or has returned.</exception>
    public void Postpone(TimeSpan delay, bool countsAttempt = false, string? reason = null)
    {
        QueueKeyLayout.ValidateDelay(delay);
        bool isFinal = countsAttempt && IsLastAttempt;
        Choose(new(delay, reason ?? (isFinal ? "The handler has postponed the item in its last attempt." : null), true, countsAttempt));
    }

    /// <summary>Makes the item a dead letter when the handler returns, whatever attempts it has left.</summary>
    /// <param name="reason">Why the item is given up. The first 500 characters are kept.</param>
    /// <remarks>The writes of <c>CommitOnCompletion</c> are committed with the dead letter. If the handler throws, neither takes effect.</remarks>
    /// <exception cref="ArgumentException">The reason is empty.</exception>
    /// <exception cref="InvalidOperationException">The handler has already chosen an outcome, or has returned.</exception>
    public void DeadLetter(string reason)
    {
        ArgumentException.ThrowIfNullOrEmpty(reason);
        Choose(new(Delay: null, reason));
    }

    /// <summary>
    /// Adds a transaction that is committed atomically with the completion, after the handler has returned. Its writes happen exactly once for the
    /// item. If the handler throws, or this replica has lost the item, nothing is written.
    /// </summary>
    /// <param name="transaction">The writes to the queue's store. If one of its conditions is false, the attempt fails.</param>
    /// <remarks>The transactions of several calls are combined into one, so they must not write the same key.</remarks>
    /// <exception cref="ArgumentException">The transaction has an <see cref="Transaction.Else"/> branch.</exception>
    /// <exception cref="InvalidOperationException">The handler has already returned.</exception>
    public void CommitOnCompletion(Transaction transaction) => CompletionWrites.Add(transaction);

    /// <summary>
    /// Adds an optimistic transaction that is committed atomically with the completion, after the handler has returned. If a key that it has read
    /// changes before the commit, the function runs again, but the handler does not.
    /// </summary>
    /// <param name="function">Reads and writes through the transaction, and has no other side effects. If it throws, the attempt fails.</param>
    /// <remarks>The functions of several calls run in order, in one transaction.</remarks>
    /// <exception cref="InvalidOperationException">The handler has already returned.</exception>
    public void CommitOnCompletion(Func<OptimisticTransaction, Task> function) => CompletionWrites.Add(function);

    private void Choose(QueueItemReturn outcome) => CompletionWrites.ChangeUnlessSealed(() => Outcome = Outcome is null
        ? outcome
        : throw new InvalidOperationException("The item already has an outcome. Call either Postpone or DeadLetter, and only once."));
}
