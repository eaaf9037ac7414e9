using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Coordination;
using RaftKv.Hosting.Queues;
using RaftKv.Hosting.Running;
using RaftKv.Hosting.Work;

namespace RaftKv.Hosting.Health;

/// <summary>Reports a queue's dead letters, and why its handler makes no progress on this replica. It sends no request.</summary>
internal sealed class QueueHealthCheck(string queueName, QueueHandlerMonitor monitor, QueueMetrics metrics) : IHealthCheck
{
    private const int DescribedGroupsMax = 3;

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        string[] problems = [.. FindProblems(metrics.Status, monitor.Supervisor.Attempts)];
        return Task.FromResult(problems.Length > 0
            ? new HealthCheckResult(context.Registration.FailureStatus, string.Join(' ', problems))
            : HealthCheckResult.Healthy(
                metrics.Status is { IsPaused: true } ? $"The queue '{queueName}' is paused." : DescribeBlockedGroups(metrics.Status)));
    }

    private static bool IsStuck(BlockedGroup group) => group.IsDeadLetter || group.Attempts >= QueueInspector.FailingItemAttemptThreshold;

    private static TimeSpan WholeSeconds(TimeSpan time) => TimeSpan.FromSeconds((long)time.TotalSeconds);

    private IEnumerable<string> FindProblems(QueueStatus? status, (SupervisedAttempt Attempt, TimeSpan Age)[] attempts)
    {
        TimeSpan overdueThreshold = monitor.Options.Timeout ?? QueueConsumerOptions.AttemptOverdueThreshold;
        if ((monitor.StoreError ?? attempts.Select(static entry => entry.Attempt.StoreError).OfType<string>().FirstOrDefault()) is { } storeError)
            yield return $"The handler of the queue '{queueName}' cannot use the store. {storeError}";
        else if (attempts is [var oldest, ..] && oldest.Age > overdueThreshold)
        {
            yield return $"The queue '{queueName}' has overdue handlers on this replica ({attempts.Count(entry => entry.Age > overdueThreshold)}). "
                + $"Item {oldest.Attempt.WorkId} has run for {WholeSeconds(oldest.Age)}. Retry or delete the item, or set the handler's Timeout.";
        }
        else if (status is { Ready: > 0, IsPaused: false } && attempts.Length >= monitor.Options.ConcurrencyMax
            && attempts[^1].Age > (monitor.Options.Timeout ?? QueueSummary.StallThreshold))
        {
            yield return $"The queue '{queueName}' has ready items ({status.Ready}), but all handlers on this replica ({attempts.Length}) have been "
                + $"busy for {WholeSeconds(attempts[^1].Age)} or more. Retry the running items, set the handler's Timeout, or raise ConcurrencyMax.";
        }
        if (status is { DeadLetters: > 0 })
            yield return $"The queue '{queueName}' has dead letters ({status.DeadLetters}). Fix the cause, and then requeue or delete them.";
        // A few retries are normal, so they are only described.
        if (status?.BlockedGroups.Any(IsStuck) == true)
            yield return DescribeBlockedGroups(status)!;
    }

    private string? DescribeBlockedGroups(QueueStatus? status) => status is { BlockedGroupCount: > 0 }
        ? $"The queue '{queueName}' has blocked groups ({status.BlockedGroupCount}). " + string.Join(' ', status.BlockedGroups
            .OrderByDescending(IsStuck).Take(DescribedGroupsMax).Select(static group => $"The group '{group.Group}' waits for "
                + (group.IsDeadLetter ? $"the dead letter {group.ItemId}." : $"item {group.ItemId}, which has failed attempt {group.Attempts}.")))
        : null;
}
