namespace RaftKv.Hosting;

/// <summary>The options of a scheduled job.</summary>
public sealed class JobOptions
{
    /// <summary>What to do if several due times have passed.</summary>
    /// <value>Default <see cref="MissedRuns.RunOnce"/>.</value>
    public MissedRuns Missed { get; init; } = MissedRuns.RunOnce;

    /// <summary>How long an attempt may run. Then its token is canceled, and the run fails and is retried with backoff.</summary>
    /// <value>Default null, for no limit; 1 ms to 30 days.</value>
    /// <remarks>An attempt that has not returned five seconds after the timeout is abandoned. It may continue, but it cannot commit.</remarks>
    public TimeSpan? Timeout { get; init; }
}
