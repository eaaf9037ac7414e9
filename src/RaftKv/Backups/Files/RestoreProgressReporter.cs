namespace RaftKv.Backups;

/// <summary>Reports the progress and the retries of a restore, each at most every ten seconds. It is thread-safe.</summary>
/// <param name="timeProvider">The clock that spaces the reports.</param>
/// <param name="logInformation">Receives progress as a phrase without a subject, such as "has read 3 files".</param>
/// <param name="logWarning">Receives whole sentences.</param>
internal sealed class RestoreProgressReporter(TimeProvider timeProvider, Action<string> logInformation, Action<string> logWarning)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private long? _progressReportedAt = timeProvider.GetTimestamp();
    private long? _retryReportedAt;

    public void ReportProgress(Func<string> describe) => ReportIfDue(ref _progressReportedAt, () => logInformation(describe()));

    public void ReportRetry(string warning) => ReportIfDue(ref _retryReportedAt, () => logWarning(warning));

    public void Warn(string warning)
    {
        lock (_lock)
            logWarning(warning);
    }

    private void ReportIfDue(ref long? reportedAt, Action report)
    {
        lock (_lock)
        {
            if (reportedAt is { } lastTimestamp && timeProvider.GetElapsedTime(lastTimestamp) < ReportInterval)
                return;
            reportedAt = timeProvider.GetTimestamp();
            report();
        }
    }
}
