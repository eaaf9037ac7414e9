namespace RaftKv.Hosting.Jobs;

/// <summary>A scheduled job, as operators and the health check see it.</summary>
/// <param name="Name">The job's name.</param>
/// <param name="Replicas">How many replicas have the job registered.</param>
internal sealed record JobStatus(string Name, int Replicas)
{
    public string? Schedule { get; init; }

    public bool IsPaused { get; init; }

    /// <summary>Whether an operator has requested an extra run that is not completed.</summary>
    public bool IsRunRequested { get; init; }

    /// <summary>Whether the attempt in progress has outlasted its timeout. Without a timeout, the limit is the next due time or one day.</summary>
    public bool IsHung { get; init; }

    /// <summary>Whether <see cref="NextRun"/> is more than a minute ago, although the job is not paused.</summary>
    public bool IsOverdue { get; init; }

    /// <summary>The due time of the run that has started, but not completed.</summary>
    public DateTimeOffset? Pending { get; init; }

    /// <summary>The next due time, or the time of the retry after a failure.</summary>
    public DateTimeOffset? NextRun { get; init; }

    public RunningJob? Run { get; init; }

    public int Failures { get; init; }

    public JobState.RunResult? LastRun { get; init; }

    public JobState.RunResult? LastFailure { get; init; }

    /// <summary>Why the state cannot be read.</summary>
    public string? Problem { get; init; }
}

/// <summary>An attempt in progress.</summary>
internal sealed record RunningJob(long FencingToken, string Replica, DateTimeOffset StartedAt, TimeSpan Age, TimeSpan? Timeout);

/// <summary>The scheduled jobs of a store.</summary>
/// <param name="Jobs">The first jobs, by name.</param>
/// <param name="HasMore">Whether further jobs are not listed.</param>
internal sealed record JobList(IReadOnlyList<JobStatus> Jobs, bool HasMore);
