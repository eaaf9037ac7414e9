using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Settings;

namespace RaftKv.Hosting;

/// <summary>Adds health checks of stores.</summary>
public static class HealthExtensions
{
    /// <summary>Adds three checks of a store, each with a tag of the last word of its name.</summary>
    /// <param name="checks">The application's checks.</param>
    /// <param name="key">The store's key; null, the default, for the one without a key.</param>
    /// <remarks>
    /// The check <c>raftkv-live</c> is unhealthy when the member can only be helped by starting the process anew. The check <c>raftkv-ready</c> is
    /// unhealthy until the member serves, has caught up and is counted (<see cref="KeyValueStoreStatus.IsReady"/>). <c>raftkv-quorum</c> asks the
    /// leader, and is degraded while a member does not answer (<see cref="Node.ClusterHealth"/>), which a new start would not mend. With a key the
    /// names are <c>raftkv-KEY-live</c> and so on. Live settings and replicated objects must have caught up too before <c>raftkv-ready</c> first
    /// passes. An object that has stopped fails it, and one with a warning degrades it. A store with <see cref="RaftKvOptions.Backup"/> also gets
    /// <c>raftkv-backup</c>, which is degraded while backups fail or are overdue.
    /// </remarks>
    public static IHealthChecksBuilder AddRaftKv(this IHealthChecksBuilder checks, string? key = null)
    {
        ArgumentNullException.ThrowIfNull(checks);
        RaftKvBuilder store = new(checks.Services, key);
        string prefix = key is null ? "raftkv" : $"raftkv-{key}";
        checks.Services.AddOptions<HealthCheckServiceOptions>().Configure<IOptionsMonitor<RaftKvOptions>>((all, options) =>
        {
            if (options.Get(key ?? Options.DefaultName).Backup is not null)
            {
                all.Registrations.Add(new HealthCheckRegistration(
                    $"{prefix}-backup", provider => new BackupCheck(store.GetStore(provider)), HealthStatus.Degraded, ["backup"]));
            }
        });
        return checks
            .Add(new HealthCheckRegistration($"{prefix}-live", provider => new LiveCheck(store.GetStore(provider)), null, ["live"]))
            .Add(new HealthCheckRegistration($"{prefix}-ready", MakeReadyCheck, null, ["ready"]))
            .Add(new HealthCheckRegistration(
                $"{prefix}-quorum", provider => new QuorumCheck(store.GetStore(provider)), HealthStatus.Degraded, ["quorum"]));

        ReadyCheck MakeReadyCheck(IServiceProvider provider) =>
            new(store.GetStore(provider), provider.GetServices<SettingsProgress>().Where(settings => settings.StoreKey == key),
                [.. provider.GetServices<ObjectHealth>().Where(replica => replica.StoreKey == key)]);
    }
}
