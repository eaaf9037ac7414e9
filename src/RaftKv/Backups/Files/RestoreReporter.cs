namespace RaftKv.Backups;

/// <summary>Reports the progress and the retries of a restore, each at most every ten seconds. It is thread-safe.</summary>
/// <param name="time">The clock that spaces the reports.</param>
/// <param name="inform">Receives progress as a phrase without a subject, such as "has read 3 files".</param>
/// <param name="warn">Receives whole sentences.</param>
internal sealed class RestoreReporter(TimeProvider time, Action<string> inform, Action<string> warn)
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private long? _progressReportedAt = time.GetTimestamp();
    private long? _retryReportedAt;

    public void ReportProgress(Func<string> describe) => Report(ref _progressReportedAt, () => inform(describe()));

    public void ReportRetry(string warning) => Report(ref _retryReportedAt, () => warn(warning));

    public void Warn(string warning)
    {
        lock (_lock)
            warn(warning);
    }

    private void Report(ref long? reportedAt, Action report)
    {
        lock (_lock)
        {
            if (reportedAt is { } last && time.GetElapsedTime(last) < Period)
                return;
            reportedAt = time.GetTimestamp();
            report();
        }
    }
}
