using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Running;

/// <summary>One call of a job, a queue handler or a partition's worker, for <see cref="AttemptSupervisor"/>.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A source without a timer holds nothing, and an abandoned call still uses its token.")]
internal sealed class SupervisedAttempt
{
    private readonly CancellationTokenSource _cancellation = new();

    /// <summary>The item's ID, the run's due time, or the partition's number.</summary>
    public required string WorkId { get; init; }

    /// <summary>The claim or the registration that entitles this replica to the work.</summary>
    public required WaitQueueEntry Hold { get; init; }

    /// <summary>The application's code.</summary>
    public required Func<CancellationToken, Task> Call { get; init; }

    public required CompletionTransactionBuilder Writes { get; init; }

    /// <summary>Whether the code has declared its work done. Null if it cannot.</summary>
    public Func<bool>? IsMarkedFinished { get; init; }

    /// <summary>Commits writes together with the completion. It returns false if one of their conditions is false.</summary>
    public required Func<Transaction, Task<bool>> TryComplete { get; init; }

    /// <summary>For how long the code may continue after the hold has ended.</summary>
    public required Func<TimeSpan> GracePeriodAfterLoss { get; init; }

    /// <summary>Called with the grace period if the code has not returned within it.</summary>
    public required Action<TimeSpan> OnAbandoned { get; init; }

    /// <summary>Returns when the attempt can no longer commit although the hold continues. Null if that cannot happen.</summary>
    public Func<CancellationToken, Task>? WaitUntilFenced { get; init; }

    public Activity? Span { get; init; }

    public CancellationToken Token => _cancellation.Token;

    /// <summary>The store's error, while the attempt waits for the store.</summary>
    public string? StoreError { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Cancels the token immediately. Its callbacks run on the thread pool.</summary>
    public void Cancel() => _ = _cancellation.CancelAsync();
}
