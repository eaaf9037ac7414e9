using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Protection;

namespace RaftKv.Hosting.Health;

/// <summary>The readiness check of the data protection keys. It passes once they are loaded, and never waits for the store.</summary>
internal sealed class KeyRingHealthCheck(KeyRingLoader? loader) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        // After a failed load, the keys are loaded on first use. A replica that is not ready gets no such request, so the check has to retry.
        loader?.StartLoading();
        string? reason = loader is null ? "AddRaftKvKeyRing requires PersistKeysToRaftKv. Call it, or remove the check." : loader.NotLoadedReason;
        return Task.FromResult(reason is null
            ? HealthCheckResult.Healthy()
            : new HealthCheckResult(context.Registration.FailureStatus, $"The data protection keys are not loaded. {reason}"));
    }
}
