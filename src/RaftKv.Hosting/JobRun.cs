using RaftKv.Transactions;

namespace RaftKv.Hosting;

/// <summary>One attempt to complete a due time of an <see cref="IScheduledJob"/>. This class is thread-safe.</summary>
public sealed class JobRun
{
    private readonly CompletionTransactionBuilder _completionWrites = new();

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

    /// <summary>The conditions and writes that were passed to <see cref="CommitOnCompletion"/> so far, as one transaction.</summary>
    public Transaction CompletionTransaction => _completionWrites.Combine();

    /// <summary>
    /// Adds a transaction that is committed atomically with the completion, after the job has returned. Its writes happen exactly once for the due
    /// time. If the job throws, or another replica has taken over, nothing is written.
    /// </summary>
    /// <param name="transaction">The writes to the job's store. If one of its conditions is false, the run fails and is retried.</param>
    /// <remarks>The transactions of several calls are combined into one, so they must not write the same key.</remarks>
    /// <exception cref="ArgumentException">The transaction has an <see cref="Transaction.Else"/> branch.</exception>
    /// <exception cref="InvalidOperationException">The job has already returned.</exception>
    public void CommitOnCompletion(Transaction transaction) => _completionWrites.Add(transaction);

    /// <summary>Ends the run, and returns everything that it wants to commit as one transaction.</summary>
    internal Transaction SealCompletionWrites() => _completionWrites.SealAndCombine();
}
