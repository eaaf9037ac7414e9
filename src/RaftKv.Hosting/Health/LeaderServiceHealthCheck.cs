using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Health;

/// <summary>Whether the leader services of this replica run without exceptions.</summary>
internal sealed class LeaderServiceHealthCheck(LeaderWorkRegistry services) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(services.Problem is { } problem
            ? new HealthCheckResult(context.Registration.FailureStatus, problem)
            : HealthCheckResult.Healthy("No leader service is failing."));
}
