using RaftKv.Samples.Cluster.Job;

namespace RaftKv.Samples.Cluster.Display;

/// <summary>Displays a job's progress.</summary>
internal interface IDisplay
{
    /// <summary>Refreshes the display until the token is canceled.</summary>
    Task ShowAsync(JobState state, CancellationToken cancellationToken);

    /// <summary>Shows that the job entered a phase.</summary>
    void Event(JobState state, string phase);

    /// <summary>Shows the final report.</summary>
    void Summarize(JobReport report);
}
