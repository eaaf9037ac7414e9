using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Protection;
using RaftKv.Hosting.Running;
using RaftKv.Hosting.Settings;
using RaftKv.Hosting.Setup;

namespace RaftKv.Hosting;

/// <summary>Adds health checks for a store.</summary>
public static class HealthExtensions
{
    /// <summary>
    /// Adds the checks <c>raftkv-live</c>, <c>raftkv-ready</c> and <c>raftkv-quorum</c>, with the tags <c>live</c>, <c>ready</c> and <c>quorum</c>.
    /// </summary>
    /// <param name="checks">The application's health checks.</param>
    /// <param name="key">The store's service key. Default null, for the store that is registered without a key.</param>
    /// <remarks>
    /// <c>raftkv-live</c> is unhealthy if the member has stopped, so the process needs a restart. <c>raftkv-ready</c> is unhealthy until the member
    /// is ready (<see cref="KeyValueStoreStatus.IsReady"/>) and its live settings and replicated objects have caught up. A stopped object fails that
    /// check. It is degraded while the store rejects puts, a leader service is failing, or an object has a warning.
    /// <c>raftkv-quorum</c> contacts the leader, and is degraded while a member is unreachable
    /// (<see cref="Node.ClusterHealth"/>). Do not use it as a liveness probe, because a restart does not help. With
    /// <see cref="StoreOptionsBase.Backup"/>, the additional check <c>raftkv-backup</c> is degraded while backups fail or are overdue, or have
    /// stopped because their folder is blank. For a store with a key, the names are <c>raftkv-KEY-live</c> and so on.
    /// </remarks>
    public static IHealthChecksBuilder AddRaftKv(this IHealthChecksBuilder checks, string? key = null)
    {
        ArgumentNullException.ThrowIfNull(checks);
        RaftKvBuilder builder = new(checks.Services, key);
        string prefix = key is null ? "raftkv" : $"raftkv-{key}";
        checks.Services.AddOptions<HealthCheckServiceOptions>().Configure<IOptionsMonitor<RaftKvOptions>>((checkOptions, options) =>
        {
            RaftKvOptions storeOptions = options.Get(key ?? Options.DefaultName);
            if (storeOptions.Backup is not null || storeOptions.EmptySettings.Contains(OptionsReader.BackupFolderKey))
            {
                checkOptions.Registrations.Add(new HealthCheckRegistration(
                    $"{prefix}-backup", provider => new BackupHealthCheck(builder.GetStore(provider), storeOptions),
                    HealthStatus.Degraded, ["backup"]));
            }
        });
        return MemberHealthChecks.Add(checks, prefix, provider => new StoreMember(builder.GetStore(provider)), CreateReadinessCheck);

        ReadinessHealthCheck CreateReadinessCheck(IServiceProvider provider) =>
            new(builder.GetStore(provider), provider.GetServices<SettingsCatchUpTracker>().Where(tracker => tracker.StoreKey == key),
                [.. provider.GetServices<ObjectReadinessProbe>().Where(probe => probe.StoreKey == key)]);
    }

    /// <summary>
    /// Adds the check <c>raftkv-leader-services</c>, with the tag <c>leader-services</c>. It is degraded while a
    /// <see cref="LeaderBackgroundService"/> is failing on this replica. Use it with a client, which has no check <c>raftkv-ready</c>.
    /// </summary>
    /// <param name="checks">The application's health checks.</param>
    /// <param name="key">The service key of the store that the services use. With a key, the name is <c>raftkv-KEY-leader-services</c>.</param>
    public static IHealthChecksBuilder AddRaftKvLeaderServices(this IHealthChecksBuilder checks, string? key = null)
    {
        ArgumentNullException.ThrowIfNull(checks);
        return checks.Add(new HealthCheckRegistration(
            key is null ? "raftkv-leader-services" : $"raftkv-{key}-leader-services",
            provider => new LeaderServiceHealthCheck(LeaderWorkRegistry.Of(provider.GetRequiredKeyedService<IKeyValueStore>(key))),
            HealthStatus.Degraded, ["leader-services"]));
    }

    /// <summary>
    /// Adds the check <c>raftkv-key-ring</c>, with the tag <c>ready</c>. It is unhealthy until this replica has loaded the keys of
    /// <see cref="IntegrationExtensions.PersistKeysToRaftKv"/>, from an embedded store or through a client. A later outage does not affect it.
    /// </summary>
    /// <param name="checks">The application's health checks.</param>
    public static IHealthChecksBuilder AddRaftKvKeyRing(this IHealthChecksBuilder checks)
    {
        ArgumentNullException.ThrowIfNull(checks);
        return checks.Add(new HealthCheckRegistration(
            "raftkv-key-ring", static provider => new KeyRingHealthCheck(provider.GetService<KeyRingLoader>()), null, ["ready"]));
    }
}
