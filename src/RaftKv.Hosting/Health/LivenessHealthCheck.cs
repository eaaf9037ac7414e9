using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftKv.Hosting.Health;

/// <summary>The liveness check. It fails only if a fault has stopped the member.</summary>
internal sealed class LivenessHealthCheck(KeyValueStore store) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(store.Completion.IsFaulted
            ? new HealthCheckResult(context.Registration.FailureStatus, $"The member has stopped: {store.Status.Fault?.Message}", store.Status.Fault)
            : HealthCheckResult.Healthy("The member has not stopped."));
}
