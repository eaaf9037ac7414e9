using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Running;
using RaftKv.Hosting.Settings;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Health;

/// <summary>The readiness check. It passes when the member is ready, and the live settings and replicated objects have caught up.</summary>
internal sealed class ReadinessHealthCheck(
    KeyValueStore store, IEnumerable<SettingsCatchUpTracker> settingsTrackers, ObjectReadinessProbe[] objectProbes)
    : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        TraceSuppressor.Suppress();
        KeyValueStoreStatus status = store.Status;
        string? notReadyReason = status.NotReadyReason ?? await FindNotReadyReasonAsync(cancellationToken).ConfigureAwait(false);
        string? warning = status.WriteRefusal ?? LeaderWorkRegistry.Of(store).Problem
            ?? objectProbes.Select(static probe => probe.Warning).FirstOrDefault(static text => text is not null) ?? status.HistoryWarning;
        if (notReadyReason is null && warning is not null)
            return HealthCheckResult.Degraded(warning);
        return notReadyReason is null
            ? HealthCheckResult.Healthy($"Member {status.Leader} leads.")
            : new HealthCheckResult(context.Registration.FailureStatus, notReadyReason);
    }

    private async ValueTask<string?> FindNotReadyReasonAsync(CancellationToken cancellationToken)
    {
        try
        {
            foreach (SettingsCatchUpTracker tracker in settingsTrackers)
            {
                if (!await tracker.HasCaughtUpAsync(store, cancellationToken).ConfigureAwait(false))
                    return "The live settings have not caught up with the store.";
            }
            foreach (ObjectReadinessProbe probe in objectProbes)
                await probe.EnsureReadyAsync(cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (RaftKvException failure)
        {
            return failure.Message;
        }
    }
}
