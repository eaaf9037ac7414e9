namespace RaftKv.Hosting.Jobs;

/// <summary>A job as this build of the application has registered it.</summary>
internal sealed record JobDefinition(string Name, JobSchedule Schedule, MissedRuns Missed)
{
    public const string KeyRoot = "raftkv/jobs/";

    public KeyRange Keys => KeyRange.Prefix($"{KeyRoot}{Name}/");

    public string StateKey => StateKeyOf(Name);

    /// <summary>The service name under which the job's replicas register.</summary>
    public string Replicas => $"{KeyRoot}{Name}/replicas";

    public static string StateKeyOf(string name) => $"{KeyRoot}{name}/state";

    /// <summary>The schedule in effect. It is the stored one, so that replicas of different versions agree on what is due.</summary>
    public JobSchedule ScheduleOf(JobState state) =>
        state.Schedule != Schedule.Definition && JobSchedule.TryCreate(state.Schedule, out JobSchedule? stored, out _) ? stored : Schedule;
}
