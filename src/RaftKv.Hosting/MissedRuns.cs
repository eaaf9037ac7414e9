namespace RaftKv.Hosting;

/// <summary>What a scheduled job does if several due times have passed, after downtime or a long run.</summary>
public enum MissedRuns
{
    /// <summary>Runs once, for the latest due time.</summary>
    RunOnce,

    /// <summary>Runs for every due time, oldest first.</summary>
    RunAll,
}
