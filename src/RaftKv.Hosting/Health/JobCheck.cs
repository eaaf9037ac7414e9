using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Jobs;

namespace RaftKv.Hosting.Health;

/// <summary>Whether a scheduled job runs on time. It reports what this replica last saw, so it never waits for the cluster.</summary>
internal sealed class JobCheck(JobScheduler scheduler) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        JobState? state = scheduler.State;
        DateTimeOffset now = scheduler.Clock.GetUtcNow();
        DateTimeOffset? next = state?.RetryAt ?? state?.FindNext(scheduler.Job.ScheduleOf(state));
        string? problem = scheduler.Problem ?? state switch
        {
            { Failures: > 0 } => $"The run for {state.Pending:O} has failed, and is retried.",
            { Pending: null } when now - next > JobState.ClockTolerance => "The job is overdue by this replica's clock. Check the replicas' clocks.",
            not null when state.IsAheadOf(now) => "This replica's clock is behind the job's progress. Check the replicas' clocks.",
            _ => null,
        };
        Dictionary<string, object> data = [];
        Add("lastRun", state?.LastRun?.DueTime);
        Add("nextRun", next);
        Add("lastError", state?.LastFailure?.Error);
        Add("lastErrorAt", state?.LastFailure?.EndedAt);
        string error = state?.LastFailure is { } failure ? $" Last error at {failure.EndedAt:u}: {failure.Error}" : "";
        string description = $"{problem} Last run: {Format(state?.LastRun?.DueTime)}. Next run: {Format(next)}.{error}".TrimStart();
        return Task.FromResult(
            new HealthCheckResult(problem is null ? HealthStatus.Healthy : context.Registration.FailureStatus, description, data: data));

        void Add(string name, object? value)
        {
            if (value is not null)
                data[name] = value;
        }
    }

    private static string Format(DateTimeOffset? time) => time is null ? "none" : $"{time:u}";
}
