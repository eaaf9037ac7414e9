using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Jobs;

namespace RaftKv.Hosting.Health;

/// <summary>Whether a scheduled job runs on time. It reports what this replica last saw, so it never waits for the cluster.</summary>
internal sealed class JobHealthCheck(JobScheduler scheduler, bool isSuspended = false) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (isSuspended)
            return Task.FromResult(new HealthCheckResult(context.Registration.FailureStatus, "SuspendBackgroundWork is set on this replica."));
        JobKeysSnapshot? snapshot = scheduler.KeysSnapshot;
        JobState? state = snapshot?.State;
        DateTimeOffset now = scheduler.Clock.GetUtcNow();
        JobStatus? status = state is null ? null : snapshot!.ToStatus(scheduler.Job.EffectiveSchedule(state), now);
        DateTimeOffset? nextRun = status?.NextRun;
        string? problem = scheduler.UnavailableReason ?? scheduler.ScheduleCollision ?? status switch
        {
            { IsHung: true, Run: { } run } =>
                $"The run for {status.Pending:O} on {run.Replica} has not returned. If it hangs, cancel it to start it again.",
            { Failures: > 0 } => $"The run for {status.Pending:O} has failed, and is retried.",
            { IsOverdue: true, Pending: not null } => $"The job is overdue, because the run for {status.Pending:O} is not completed.",
            { IsOverdue: true } => "The job is overdue by this replica's clock. Check the replicas' clocks.",
            not null when state!.IsCursorFarAheadOf(now) => "This replica's clock is behind the job's progress. Check the replicas' clocks.",
            _ => null,
        };
        Dictionary<string, object> data = [];
        AddDataIfNotNull("lastRun", state?.LastRun?.DueTime);
        AddDataIfNotNull("nextRun", nextRun);
        AddDataIfNotNull("lastError", state?.LastFailure?.Error);
        AddDataIfNotNull("lastErrorAt", state?.LastFailure?.EndedAt);
        string lastErrorText = state?.LastFailure is { } failure ? $" Last error at {failure.EndedAt:u}: {failure.Error}" : "";
        string pausedText = status is { IsPaused: true } ? " The job is paused." : "";
        string description =
            $"{problem}{pausedText} Last run: {FormatTime(state?.LastRun?.DueTime)}. Next run: {FormatTime(nextRun)}.{lastErrorText}".TrimStart();
        return Task.FromResult(
            new HealthCheckResult(problem is null ? HealthStatus.Healthy : context.Registration.FailureStatus, description, data: data));

        void AddDataIfNotNull(string name, object? value)
        {
            if (value is not null)
                data[name] = value;
        }
    }

    private static string FormatTime(DateTimeOffset? time) => time is null ? "none" : $"{time:u}";
}
