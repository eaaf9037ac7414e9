namespace RaftKv.Backups;

/// <summary>Reports the progress and the retries of a restore, each at most every ten seconds. It is thread-safe.</summary>
/// <param name="timeProvider">The clock that spaces the reports.</param>
/// <param name="logInformation">Receives progress as a phrase without a subject, such as "has read 3 files".</param>
/// <param name="logWarning">Receives whole sentences.</param>
internal sealed class RestoreProgressReporter(TimeProvider timeProvider, Action<string> logInformation, Action<string> logWarning)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(10);

    // The receivers are called one at a time.
    private readonly Lock _lock = new();
    private readonly LogRateLimiter _progressLimiter = LogRateLimiter.CreateDelayed(ReportInterval, timeProvider);
    private readonly LogRateLimiter _retryLimiter = new(ReportInterval);

    public void ReportProgress(Func<string> describe) => ReportIfDue(_progressLimiter, () => logInformation(describe()));

    public void ReportRetry(string warning) => ReportIfDue(_retryLimiter, () => logWarning(warning));

    public void Warn(string warning)
    {
        lock (_lock)
            logWarning(warning);
    }

    private void ReportIfDue(LogRateLimiter limiter, Action report)
    {
        if (!limiter.TryAcquire(timeProvider))
            return;
        lock (_lock)
            report();
    }
}
