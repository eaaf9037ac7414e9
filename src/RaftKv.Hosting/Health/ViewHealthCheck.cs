using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Health;

/// <summary>The readiness check of a prefix view. It passes once the view has loaded, unless its updates have ended.</summary>
internal sealed class ViewHealthCheck<T>(PrefixView<T> view) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(view.UnavailableReason is { } reason
            ? new HealthCheckResult(context.Registration.FailureStatus, reason.Message)
            : HealthCheckResult.Healthy());
}
