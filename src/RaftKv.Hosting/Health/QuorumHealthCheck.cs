using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Health;

/// <summary>Checks that a quorum is reachable, which writes and linearizable reads need. Also reports unreachable members.</summary>
internal sealed class QuorumHealthCheck(IHostedMember member) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        TraceSuppressor.Suppress();
        if (member.Conflict is { } conflict)
            return new HealthCheckResult(context.Registration.FailureStatus, conflict);
        try
        {
            await member.ConfirmQuorumAsync(cancellationToken).ConfigureAwait(false);
            return member.Health is { } health ? ToResult(health, context) : HealthCheckResult.Healthy("A quorum is reachable.");
        }
        catch (RaftKvException failure)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, failure.Message, failure);
        }
    }

    private static HealthCheckResult ToResult(ClusterHealth health, HealthCheckContext context) => new(
        health.IsDegraded ? context.Registration.FailureStatus : HealthStatus.Healthy,
        $"A quorum is reachable. {health}",
        data: new Dictionary<string, object>
        {
            ["failuresTolerated"] = health.FailuresTolerated, ["voters"] = health.Voters, ["absent"] = health.Absent.Count,
        });
}
