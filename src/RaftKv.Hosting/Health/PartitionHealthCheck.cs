using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Health;

/// <summary>Whether this replica runs its share of the partitions. It reports what the replica last saw, so it never waits for the cluster.</summary>
internal sealed class PartitionHealthCheck(PartitionRunner runner, bool isSuspended) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (isSuspended)
            return Task.FromResult(new HealthCheckResult(context.Registration.FailureStatus, "SuspendBackgroundWork is set on this replica."));
        PartitionReplicaStatus? status = runner.ReadStatus();
        string[] problems = [.. FindProblems(status)];
        (int owned, int count) = (status?.Owned ?? 0, runner.Context.Settings.Count);
        string summary = status is { IsPaused: true } ? "The partitions are paused." : $"This replica owns {owned} of {count} partitions.";
        return Task.FromResult(new HealthCheckResult(
            problems.Length == 0 ? HealthStatus.Healthy : context.Registration.FailureStatus, string.Join(' ', problems.Prepend(summary)),
            data: new Dictionary<string, object> { ["owned"] = owned, ["count"] = count }));
    }

    private IEnumerable<string> FindProblems(PartitionReplicaStatus? status)
    {
        if (runner.Context.StoreError is { } storeError)
            yield return $"The partitions cannot use the store. {storeError}";
        if (status is { Replicas: [var oldest, ..] } && status.Replicas.FirstOrDefault(replica => replica.Count != oldest.Count) is { } other)
        {
            yield return $"The replicas disagree about the count: {oldest.Name} has {oldest.Count}, and {other.Name} has {other.Count}. "
                + $"Only those with {oldest.Count} run partitions. Give all replicas the same count.";
        }
        if (status is { Failing: [var first, ..] })
        {
            yield return $"Partitions are failing on this replica ({status.Failing.Count}), and are retried. "
                + $"Partition {first.Index}: {first.Failure.Reason}";
        }
    }
}
