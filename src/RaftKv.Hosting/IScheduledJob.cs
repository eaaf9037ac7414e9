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
    /// Returning completes the due time, unless the token was canceled. Then nothing is committed, and the run starts again. To complete a run that
    /// has finished its work during a shutdown, call <see cref="JobRun.MarkFinished"/>. An exception is logged, and the same due time is retried
    /// with backoff.
    /// </remarks>
    Task RunAsync(JobRun run, CancellationToken cancellationToken);
}
