using RaftKv.Node.Threads;

namespace RaftKv.Backups;

/// <summary>Repeats a restore's request to its target, with exponential backoff. The calling thread blocks meanwhile.</summary>
internal sealed class BackupReadRetryPolicy(BlockingJobRunner jobRunner, RestoreProgressReporter? reporter, TimeProvider? timeoutClock)
{
    public static readonly TimeSpan RetryDurationMax = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan BackoffMin = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan BackoffMax = TimeSpan.FromSeconds(10);

    public BackupReadAttempt BeginAttempt(CancellationToken cancellationToken) => new(timeoutClock, cancellationToken);

    /// <summary>Throws the request's last exception if it is permanent, or if the request has failed for <see cref="RetryDurationMax"/>.</summary>
    /// <param name="request">Makes one attempt.</param>
    /// <param name="describeFailure">Returns what has failed, such as "Cannot list the backups".</param>
    /// <param name="cancellationToken">Cancels the retries.</param>
    public T RunWithRetries<T>(Func<T> request, Func<string> describeFailure, CancellationToken cancellationToken)
    {
        long startTimestamp = jobRunner.Scheduler.GetTimestamp();
        // The jitter keeps parallel downloads from retrying together against a service that throttles them.
        Backoff backoff = new(BackoffMin, BackoffMax, () => (jobRunner.Scheduler.NextRandom() & 0xFF) / 256.0);
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return request();
            }
            catch (Exception e) when (
                !IsPermanent(e) && !cancellationToken.IsCancellationRequested
                    && jobRunner.Scheduler.GetElapsedTime(startTimestamp) < RetryDurationMax)
            {
                reporter?.ReportRetry(
                    $"{describeFailure()}: {e.Message.TrimEnd('.')}. The request is retried for up to {RetryDurationMax.TotalMinutes} minutes.");
            }
            jobRunner.Sleep(backoff.NextDelay(), cancellationToken);
        }
    }

    // An application's target may throw the exceptions of any SDK, so unknown types count as transient.
    private static bool IsPermanent(Exception failure) => failure is TargetRefusedException or FileNotFoundException or DirectoryNotFoundException
        or PathTooLongException or InvalidDataException or UnauthorizedAccessException or ArgumentException or NotSupportedException;
}
