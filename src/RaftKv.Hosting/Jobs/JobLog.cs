using Microsoft.Extensions.Logging;

namespace RaftKv.Hosting.Jobs;

/// <summary>The log events of scheduled jobs.</summary>
internal static partial class JobLog
{
    [LoggerMessage(310, LogLevel.Information, "The job {Job} completed its run for {DueTime:O}")]
    public static partial void Completed(ILogger logger, string job, DateTimeOffset dueTime);

    [LoggerMessage(311, LogLevel.Error, "The job {Job} failed in its run for {DueTime:O}, and is retried in {Backoff}")]
    public static partial void Failed(ILogger logger, string job, DateTimeOffset dueTime, TimeSpan backoff, Exception failure);

    [LoggerMessage(312, LogLevel.Information, "The job {Job} was interrupted in its run for {DueTime:O}, which starts again unless it is completed")]
    public static partial void Interrupted(ILogger logger, string job, DateTimeOffset dueTime, Exception? failure);

    [LoggerMessage(313, LogLevel.Warning, "The job {Job} is waiting for the cluster: {Reason}")]
    public static partial void Unavailable(ILogger logger, string job, string reason);

    [LoggerMessage(314, LogLevel.Error, "The job {Job} cannot be scheduled on this replica, which retries every second")]
    public static partial void Blocked(ILogger logger, string job, Exception failure);

    [LoggerMessage(315, LogLevel.Warning,
        "The job {Job} had reached {Reached:O}, but the clocks show {Now:O}. It continues from there without repeating a run. Check the clocks")]
    public static partial void Rewound(ILogger logger, string job, DateTimeOffset reached, DateTimeOffset now);

    [LoggerMessage(316, LogLevel.Information, "The job {Job} has the schedule {Schedule}. Its next due times are {DueTimes}")]
    public static partial void Scheduled(ILogger logger, string job, ScheduleDefinition schedule, string dueTimes);

    [LoggerMessage(317, LogLevel.Warning, "The job {Job} has the cron expression '{Cron}', which other schedulers read differently. {Difference}")]
    public static partial void Ambiguous(ILogger logger, string job, string? cron, string difference);

    [LoggerMessage(318, LogLevel.Warning, "The job {Job} has not returned from its run for {DueTime:O} within {Grace} of its cancellation. "
        + "The attempt is abandoned and cannot commit, but its code may still run. Pass the cancellation token to everything that the job awaits")]
    public static partial void Abandoned(ILogger logger, string job, DateTimeOffset dueTime, TimeSpan grace);

    [LoggerMessage(319, LogLevel.Warning, "The job {Job} does not follow this replica's schedule. {Advice}")]
    public static partial void ScheduleCollides(ILogger logger, string job, string advice);
}
