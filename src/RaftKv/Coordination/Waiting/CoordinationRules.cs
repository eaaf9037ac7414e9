namespace RaftKv.Coordination;

/// <summary>Validates the options of holds, and retries their requests.</summary>
internal static class CoordinationRules
{
    // With a shorter time to live, a single slow write could make the hold expire.
    private static readonly TimeSpan TimeToLiveMin = TimeSpan.FromMilliseconds(100);

    // A crashed holder blocks the others for this long, so a larger value is a mistake.
    private static readonly TimeSpan TimeToLiveMax = TimeSpan.FromDays(1);

    /// <summary>Validates the time to live and the wait timeout.</summary>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    public static void ValidateOptions(HoldOptions options)
    {
        if (options.TimeToLive < TimeToLiveMin || options.TimeToLive > TimeToLiveMax)
        {
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange,
                $"TimeToLive is {options.TimeToLive}, but must be between 100 ms and one day.");
        }
        if (options is WaitOptions { WaitTimeout: var timeout } && timeout < TimeSpan.Zero && timeout != Timeout.InfiniteTimeSpan)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"WaitTimeout is {timeout}, but must be 0 or more, or infinite.");
    }

    /// <summary>Checks a number of holders or participants.</summary>
    /// <exception cref="InvalidRequestException">The count is less than 1.</exception>
    public static void ValidatePositiveCount(int count, string optionName)
    {
        if (count < 1)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"{optionName} is {count}, but must be 1 or more.");
    }

    /// <summary>Creates the exception for a wait that has timed out and left nothing behind.</summary>
    /// <param name="messagePrefix">The start of the message: what did not happen.</param>
    /// <param name="timeout">The wait timeout.</param>
    /// <param name="isBlockedLocally">Whether a caller in this process was blocking the wait.</param>
    public static RaftKvException TimeoutError(string messagePrefix, TimeSpan timeout, bool isBlockedLocally)
    {
        string hint = isBlockedLocally ? " This process itself holds it or is waiting for it, and locks are not reentrant." : "";
        return new RaftKvException($"{messagePrefix} within {timeout}, so the wait was abandoned.{hint}", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Timeout,
        };
    }

    /// <summary>Retries a request after a delay, for as long as it fails with a transient error.</summary>
    public static async ValueTask<T> RetryTransientFailuresAsync<T>(
        Func<ValueTask<T>> request, TimeProvider timeProvider, CancellationToken cancellationToken)
    {
        for (RetryBackoff? backoff = null; ;)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await request().InPlace();
            }
            catch (RaftKvException failure) when (TransientFailureClassifier.IsTransient(failure))
            {
                await (backoff ??= new RetryBackoff(timeProvider)).DelayAsync(cancellationToken).InPlace();
            }
        }
    }
}
