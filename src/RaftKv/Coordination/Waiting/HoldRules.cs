namespace RaftKv.Coordination;

/// <summary>What may be asked for, and which failures end a hold.</summary>
internal static class HoldRules
{
    // With less, a write that takes its time already costs the hold.
    private static readonly TimeSpan TimeToLiveMin = TimeSpan.FromMilliseconds(100);

    // Who dies holds up the others for as long: more is a mistake.
    private static readonly TimeSpan TimeToLiveMax = TimeSpan.FromDays(1);

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    /// <summary>Checks what is asked for.</summary>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    public static void Check(HoldOptions options)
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
    /// <exception cref="InvalidRequestException">There is room for nobody.</exception>
    public static void CheckCount(int count, string what)
    {
        if (count < 1)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"{what} is {count}, but must be 1 or more.");
    }

    /// <summary>Who waited too long is told, and that nothing is left of the wait.</summary>
    /// <param name="what">What did not come about.</param>
    /// <param name="timeout">For how long.</param>
    /// <param name="isOwn">Whether this process itself was in the way.</param>
    public static RaftKvException TooLate(string what, TimeSpan timeout, bool isOwn)
    {
        string who = isOwn ? " This process itself holds it or is waiting for it, and locks are not reentrant." : "";
        return new RaftKvException($"{what} within {timeout}, so the wait was abandoned.{who}", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Timeout,
        };
    }

    /// <summary>Whether nobody will keep a lease alive any more: it has ended, or the member that was to do so.</summary>
    public static bool IsEnd(Exception failed) => failed is ObjectDisposedException or RaftKvException
    {
        Error: RaftKvError.LeaseNotFound or RaftKvError.Stopped or RaftKvError.Faulted or RaftKvError.Removed
    };

    /// <summary>Asks again, with pauses, for as long as it fails in passing.</summary>
    public static async ValueTask<T> InsistAsync<T>(Func<ValueTask<T>> ask, TimeProvider time, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await ask().InPlace();
            }
            catch (RaftKvException failed) when (PassingErrors.Contains(failed.Error))
            {
                await Task.Delay(Pause, time, CancellationToken.None).WaitAsync(cancellationToken).InPlace();
            }
        }
    }
}
