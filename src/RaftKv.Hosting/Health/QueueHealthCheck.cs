using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Queues;

namespace RaftKv.Hosting.Health;

/// <summary>Reports a queue's dead letters, and its overdue handlers on this replica. It sends no request.</summary>
internal sealed class QueueHealthCheck(string queueName, QueueHandlerSupervisor supervisor, QueueMetrics metrics) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        List<string> problems = [];
        if (supervisor.OverdueAttempts is [var oldestAttempt, ..] overdueAttempts)
        {
            problems.Add(
                $"The queue '{queueName}' has overdue handlers on this replica ({overdueAttempts.Length}). Item {oldestAttempt.Id} has run for "
                + $"{TimeSpan.FromSeconds((long)oldestAttempt.Age.TotalSeconds)}. Retry or delete the item, or set the handler's Timeout.");
        }
        if (metrics.Status is { DeadLetters: > 0 and var deadLetterCount })
            problems.Add($"The queue '{queueName}' has dead letters ({deadLetterCount}). Fix the cause, and then requeue or delete them.");
        return Task.FromResult(problems.Count > 0
            ? new HealthCheckResult(context.Registration.FailureStatus, string.Join(' ', problems))
            : HealthCheckResult.Healthy(metrics.Status is { IsPaused: true } ? $"The queue '{queueName}' is paused." : null));
    }
}
