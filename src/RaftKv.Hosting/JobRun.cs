using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Hosting;

/// <summary>One attempt to complete a due time of an <see cref="IScheduledJob"/>. This class is thread-safe.</summary>
public sealed class JobRun
{
    /// <summary>Creates a run, for a unit test of a job. Nothing is committed; inspect <see cref="CompletionTransaction"/> instead.</summary>
    /// <param name="dueTime">The scheduled time.</param>
    /// <param name="fencingToken">The fencing token.</param>
    public JobRun(DateTimeOffset dueTime, long fencingToken = 1) => (DueTime, FencingToken) = (dueTime, fencingToken);

    /// <summary>The scheduled time, with the offset of the job's time zone. Retries have the same value, so it can be an idempotency key.</summary>
    /// <remarks>For an extra run that an operator has requested, it is the time of the request.</remarks>
    public DateTimeOffset DueTime { get; }

    /// <summary>
    /// A number that increases with each attempt. Another system can keep out former attempts by rejecting tokens lower than the highest it has seen.
    /// </summary>
    public long FencingToken { get; }

    /// <summary>The conditions and writes that were passed to <c>CommitOnCompletion</c> so far, as one transaction.</summary>
    public Transaction CompletionTransaction => CompletionWrites.Combine();

    /// <summary>The functions that were passed to <c>CommitOnCompletion</c> so far. A unit test can run them with <c>TransactAsync</c>.</summary>
    public IReadOnlyList<Func<OptimisticTransaction, Task>> CompletionFunctions => CompletionWrites.Functions;

    /// <summary>Whether the job has called <see cref="MarkFinished"/>.</summary>
    public bool IsMarkedFinished { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    internal CompletionTransactionBuilder CompletionWrites { get; } = new();

    /// <summary>Declares that all the work is done, so that returning completes the run even if a shutdown has canceled its token.</summary>
    /// <remarks>It has no effect if the job throws, or after a timeout, an operator's cancellation or a loss of contact with the cluster.</remarks>
    public void MarkFinished() => IsMarkedFinished = true;

    /// <summary>
    /// Adds a transaction that is committed atomically with the completion, after the job has returned. Its writes happen exactly once for the due
    /// time. If the run does not complete, nothing is written.
    /// </summary>
    /// <param name="transaction">The writes to the job's store. If one of its conditions is false, the run fails and is retried.</param>
    /// <remarks>The transactions of several calls are combined into one, so they must not write the same key.</remarks>
    /// <exception cref="ArgumentException">The transaction has an <see cref="Transaction.Else"/> branch.</exception>
    /// <exception cref="InvalidOperationException">The job has already returned.</exception>
    public void CommitOnCompletion(Transaction transaction) => CompletionWrites.Add(transaction);

    /// <summary>
    /// Adds an optimistic transaction that is committed atomically with the completion, after the job has returned. If a key that it has read
    /// changes before the commit, the function runs again, but the job does not.
    /// </summary>
    /// <param name="function">Reads and writes through the transaction, and has no other side effects. If it throws, the attempt fails.</param>
    /// <remarks>The functions of several calls run in order, in one transaction.</remarks>
    /// <exception cref="InvalidOperationException">The job has already returned.</exception>
    public void CommitOnCompletion(Func<OptimisticTransaction, Task> function) => CompletionWrites.Add(function);
}
