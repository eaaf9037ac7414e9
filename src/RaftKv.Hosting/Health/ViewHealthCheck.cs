using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Health;

/// <summary>The readiness check of a prefix view. It passes once the view has loaded, unless its updates have ended.</summary>
internal sealed class ViewHealthCheck<T>(PrefixView<T> view) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(view.UnavailableReason is { } reason
            ? new HealthCheckResult(context.Registration.FailureStatus, reason.Message)
            : CheckValues(view.UnreadableKeys));

    // All replicas see the same values, so taking this one out of service would not help.
    private static HealthCheckResult CheckValues(string[] unreadableKeys) => unreadableKeys.Length == 0
        ? HealthCheckResult.Healthy()
        : HealthCheckResult.Degraded(
            $"The view lacks {unreadableKeys.Length} of its values, beginning with '{unreadableKeys[0]}', because they cannot be deserialized. "
            + "Correct or delete them. The log has the reasons.");
}
