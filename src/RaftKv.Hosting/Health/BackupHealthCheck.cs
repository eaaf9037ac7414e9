using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftKv.Hosting.Health;

/// <summary>Checks that backups succeed and are not overdue, and reports the age of the last good backup.</summary>
internal sealed class BackupHealthCheck(KeyValueStore store, RaftKvOptions options) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (store.BackupStatus is not { } status)
        {
            return Task.FromResult(options.LacksBackupFolder
                ? new HealthCheckResult(context.Registration.FailureStatus, $"{options.SectionPath}:Backup:Folder is blank. Set it, or write none.")
                : HealthCheckResult.Healthy("Backups are turned off."));
        }
        return Task.FromResult(new HealthCheckResult(
            status is { IsOverdue: false, Failure: null } ? HealthStatus.Healthy : context.Registration.FailureStatus,
            status.ToString(),
            data: new Dictionary<string, object> { ["ageSeconds"] = status.Age.TotalSeconds, ["revision"] = status.Revision }));
    }
}
