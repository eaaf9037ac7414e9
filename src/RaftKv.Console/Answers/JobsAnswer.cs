using RaftKv.Hosting.Jobs;

namespace RaftKv.WebConsole.Answers;

/// <summary>The scheduled jobs that have a state in the store.</summary>
/// <param name="Jobs">The first jobs, by name.</param>
/// <param name="HasMore">Whether further jobs are not listed.</param>
internal sealed record JobsAnswer(IReadOnlyList<JobAnswer> Jobs, bool HasMore);

/// <summary>A scheduled job.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Replicas">How many replicas have it registered.</param>
internal sealed record JobAnswer(string Name, int Replicas)
{
    public string? Schedule { get; init; }

    /// <summary>When the run in progress was due. That run has started, but not completed.</summary>
    public DateTimeOffset? Pending { get; init; }

    public int Failures { get; init; }

    public DateTimeOffset? NextRun { get; init; }

    public JobState.RunResult? LastRun { get; init; }

    public JobState.RunResult? LastFailure { get; init; }

    /// <summary>Why the state cannot be read.</summary>
    public string? Problem { get; init; }
}
