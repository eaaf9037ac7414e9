namespace RaftKv.Hosting;

/// <summary>Work that is completed once in the cluster for each due time. Register it with <see cref="JobExtensions"/>.</summary>
/// <remarks>Each run resolves the job from a new dependency injection scope.</remarks>
public interface IScheduledJob
{
    /// <summary>Does the work for one due time.</summary>
    /// <param name="run">The due time, a fencing token, and the writes to commit together with the completion.</param>
    /// <param name="cancellationToken">
    /// Canceled when the application stops or loses contact with the cluster, before another replica starts the run again. It is also canceled
    /// after <see cref="JobOptions.Timeout"/>, and when an operator cancels the run.
    /// </param>
    /// <remarks>
    /// Returning completes the due time, even at shutdown. To leave the work unfinished, throw <see cref="OperationCanceledException"/>.
    /// Any other exception is logged, and the same due time is retried with backoff. A run that has timed out, or that an operator has canceled,
    /// always starts again.
    /// </remarks>
    Task RunAsync(JobRun run, CancellationToken cancellationToken);
}
