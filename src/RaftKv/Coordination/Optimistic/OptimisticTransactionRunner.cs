using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Runs the function of an optimistic transaction until it commits.</summary>
/// <remarks>No await here continues inline, because the caller's function may follow it.</remarks>
internal sealed class OptimisticTransactionRunner(
    IKeyValueStore store, TimeProvider timeProvider, LocalKeyLockTable keyLocks, ContentionBackoff backoff)
{
    // Half of the default limit for the operations in a transaction.
    private const int PrefetchedReadsMax = 64;
    private const int BackoffMultiplierMax = 2;

    // The same as the default timeout of a lock.
    public static readonly TimeSpan ConflictTimeout = WaitOptions.Default.WaitTimeout;
    private static readonly TimeSpan BackoffMax = TimeSpan.FromMilliseconds(500);

    public ValueTask<T> RunAsync<T>(Func<OptimisticTransaction, Task<T>> function, CancellationToken cancellationToken) =>
        RunAsync(function, tryCommit: null, cancellationToken);

    /// <param name="function">The application's function.</param>
    /// <param name="tryCommit">Commits an attempt as part of another transaction, and returns false after a conflict.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async ValueTask<T> RunAsync<T>(
        Func<OptimisticTransaction, Task<T>> function, Func<Transaction, Task<bool>>? tryCommit, CancellationToken cancellationToken)
    {
        WaitDeadline deadline = new(timeProvider, ConflictTimeout);
        OptimisticTransaction attempt = new(store, cancellationToken);
        IDisposable? reservation = null;
        List<(KeyRange Keys, bool KeysOnly)> readsToPrefetch = [];
        try
        {
            for (int conflictCount = 0; ;)
            {
                cancellationToken.ThrowIfCancellationRequested();
                long startTimestamp = timeProvider.GetTimestamp();
                // Prefetch the reads that failed before. A value that is dropped while the function runs is readable only as the snapshot begins.
                await attempt.PrefetchAsync(readsToPrefetch).ConfigureAwait(false);
                (bool hasValidResult, T result) = await TryRunFunctionAsync(function, attempt).ConfigureAwait(false);
                readsToPrefetch = [.. readsToPrefetch.Concat(attempt.ReadsFailedByCompaction).TakeLast(PrefetchedReadsMax)];
                if (hasValidResult && attempt.IsReadOnly && tryCommit is null)
                    return result;
                string[] keys = attempt.AccessedKeysAndRanges;
                OptimisticTransaction? nextAttempt = null;
                if (hasValidResult && (reservation ??= keyLocks.TryLockKeys(keys)) is not null)
                {
                    startTimestamp += await BackOffAsync(attempt, cancellationToken).ConfigureAwait(false);
                    nextAttempt = await attempt.CommitOrGetNextAttemptAsync(tryCommit).ConfigureAwait(false);
                    foreach ((string key, KeyValue? observedPair) in attempt.ReadAndWrittenKeys)
                        backoff.RecordAttempt(key, observedPair, startTimestamp, writeCount: nextAttempt is null ? 1 : 0);
                    if (nextAttempt is null)
                        return result;
                    conflictCount++;
                }
                if (deadline.IsExpired)
                    throw ConflictTimeoutError(keys);
                if (reservation is null)
                    reservation = await keyLocks.LockKeysAsync(keys, cancellationToken).ConfigureAwait(false);
                // Pause after every second conflict. An immediate retry always beats a process that must read first, and a pause lets that process
                // finish. Alternating avoids both starvation and constant conflicts.
                if (conflictCount % 2 == 1 && nextAttempt is not null)
                {
                    await InPlaceTask.DelayCanceledOnPool(
                        RandomBackoff(timeProvider.GetElapsedTime(startTimestamp)), timeProvider, cancellationToken).ConfigureAwait(false);
                    nextAttempt = null;
                }
                attempt = nextAttempt ?? new OptimisticTransaction(store, cancellationToken);
            }
        }
        finally
        {
            reservation?.Dispose();
        }
    }

    private static async ValueTask<(bool HasReturned, T Result)> TryRunFunctionAsync<T>(
        Func<OptimisticTransaction, Task<T>> function, OptimisticTransaction attempt)
    {
        try
        {
            T result = await function(attempt).ConfigureAwait(false);
            return (!attempt.HasCompactedReads, result);
        }
        catch (Exception) when (attempt.HasCompactedReads)
        {
            // The snapshot was compacted before the function finished reading, so the function runs again.
            return (false, default!);
        }
        finally
        {
            attempt.MarkFunctionReturned();
        }
    }

    // Returns the time that it waited, in timestamp units.
    private async ValueTask<long> BackOffAsync(OptimisticTransaction attempt, CancellationToken cancellationToken)
    {
        long startTimestamp = timeProvider.GetTimestamp();
        foreach ((string key, _) in attempt.ReadAndWrittenKeys)
        {
            if (await backoff.YieldToOtherWritersAsync(key, cancellationToken).InPlace())
                break;
        }
        return timeProvider.GetTimestamp() - startTimestamp;
    }

    // A random pause of a few attempts. A longer one would miss the time in which the winner backs off.
    private TimeSpan RandomBackoff(TimeSpan attemptDuration)
    {
        double maxMillis = Math.Min(Math.Max(1, attemptDuration.TotalMilliseconds) * BackoffMultiplierMax, BackoffMax.TotalMilliseconds);
        return TimeSpan.FromMilliseconds(maxMillis * (StoreContext.Of(store).NextRandom() & 1023) / 1024);
    }

    public static RaftKvException ConflictTimeoutError(string[] keys) => new(
        $"The transaction conflicted with other writes for {ConflictTimeout}, and nothing was written. It read these keys: "
        + $"{string.Join(", ", keys.Take(3))}. If its function writes to those keys directly, it conflicts with itself: write only through the "
        + "transaction.",
        WriteOutcome.NotApplied)
    {
        Error = RaftKvError.Timeout,
    };
}
