using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftKv.Hosting.Nodes;

/// <summary>The readiness check of a node with a custom state machine.</summary>
internal sealed class NodeReadinessHealthCheck(NodeMember member) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(member.Node?.Status switch
        {
            { IsReady: true } when member.LeaderJobs.Registry.Problem is { } problem => HealthCheckResult.Degraded(problem),
            { IsReady: true } status => HealthCheckResult.Healthy($"Member {status.Raft.Leader} leads."),
            var status => new HealthCheckResult(context.Registration.FailureStatus, status?.NotReadyReason ?? member.NotOpenReason),
        });
}
