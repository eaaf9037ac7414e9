using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Node;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Health;

/// <summary>Checks that a quorum is reachable, which writes and linearizable reads need. Also reports unreachable members.</summary>
internal sealed class QuorumHealthCheck(KeyValueStore store) : IHealthCheck
{
    private static readonly ReadOnlyMemory<byte> ProbeKey = new byte[1];

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        TraceSuppressor.Suppress();
        if (store.Status.Conflict is { } conflict)
            return new HealthCheckResult(context.Registration.FailureStatus, conflict);
        try
        {
            await store.GetAsync(ProbeKey, cancellationToken: cancellationToken).ConfigureAwait(false);
            return store.Status.Health is { } health ? ToResult(health, context) : HealthCheckResult.Healthy("A quorum is reachable.");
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
