using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Health;

/// <summary>The liveness check. It fails only if a fault has stopped the member.</summary>
internal sealed class LivenessHealthCheck(IHostedMember member) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(member.Completion.IsFaulted
            ? new HealthCheckResult(context.Registration.FailureStatus, $"The member has stopped: {member.Fault?.Message}", member.Fault)
            : HealthCheckResult.Healthy("The member has not stopped."));
}
