namespace RaftKv.Hosting.Jobs;

/// <summary>A job as this build of the application has registered it.</summary>
internal sealed record JobDefinition(string Name, JobSchedule Schedule, MissedRuns MissedRunPolicy, TimeSpan? Timeout = null)
{
    public JobKeys Keys { get; init; } = new(Name);

    /// <summary>The schedule in effect. It is the stored one, so that replicas of different versions agree on what is due.</summary>
    public JobSchedule EffectiveSchedule(JobState state) =>
        state.Schedule != Schedule.Definition && JobSchedule.TryCreate(state.Schedule, out JobSchedule? storedSchedule, out _)
            ? storedSchedule
            : Schedule;
}
