using Medallion.Threading;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting.Caching;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.HttpPort;
using RaftKv.Hosting.Locks;
using RaftKv.Hosting.Protection;
using RaftKv.Hosting.Settings;
using RaftKv.Hosting.Setup;

namespace RaftKv.Hosting;

/// <summary>Implements common .NET abstractions with a store: locks, caching, configuration and data protection.</summary>
public static class IntegrationExtensions
{
    /// <summary>
    /// Registers DistributedLock's <see cref="IDistributedLockProvider"/>, <see cref="IDistributedReaderWriterLockProvider"/> and
    /// <see cref="IDistributedSemaphoreProvider"/>.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <remarks>
    /// If a holder crashes or loses contact with the cluster, its lock expires after ten seconds. The handle's lost token is canceled before that.
    /// For fencing tokens, use <c>store.Locks</c>.
    /// </remarks>
    public static RaftKvBuilder AddDistributedLocks(this RaftKvBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(provider => new StoreLockProvider(builder.GetStoreOrClient(provider)));
        builder.Services.AddSingleton<IDistributedLockProvider>(static provider => provider.GetRequiredService<StoreLockProvider>());
        builder.Services.AddSingleton<IDistributedReaderWriterLockProvider>(static provider => provider.GetRequiredService<StoreLockProvider>());
        builder.Services.AddSingleton<IDistributedSemaphoreProvider>(static provider => provider.GetRequiredService<StoreLockProvider>());
        return builder;
    }

    /// <summary>Registers an <see cref="IDistributedCache"/>, for sessions, <c>HybridCache</c> and other users of that interface.</summary>
    /// <param name="builder">The store.</param>
    /// <param name="prefix">The key prefix of the cache entries.</param>
    /// <remarks>
    /// Every replica sees a change immediately. An entry without an expiration stays until it is removed. The maximum value size is slightly less
    /// than <see cref="StoreOptionsBase.RequestBytesMax"/>. <c>HybridCache</c> also keeps a copy in each process, which can be stale until
    /// <c>LocalCacheExpiration</c>. Output caching does not use this interface. Old entries are not kept in the history
    /// (<see cref="KeyValueStore.DropOldValuesAsync"/>).
    /// </remarks>
    public static RaftKvBuilder AddDistributedCache(this RaftKvBuilder builder, string prefix = "cache/")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        builder.Services.AddOptions().AddConfidentialPrefix(prefix, builder.Key);
        builder.Services.AddSingleton<IDistributedCache>(
            provider => new StoreDistributedCache(builder.GetStoreOrClient(provider), prefix, GetLeaseClock(builder, provider))
            {
                BlockingCallLogger = NeedsThreadPool(builder, provider) ? new GuardedLogger<KeyValueStore>(provider) : null,
            });
        return builder;
    }

    /// <summary>
    /// Adds keys of the store to the application's configuration, and reloads them when they change. For example, the key <c>settings/Shop/Title</c>
    /// becomes <c>Shop:Title</c>.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <param name="configuration">The application's <c>builder.Configuration</c>. Values from the store override the existing values.</param>
    /// <param name="prefix">The key prefix of the settings, including its last slash.</param>
    /// <remarks>
    /// The settings are loaded when the store opens, shortly after startup, even without a quorum. Read them through
    /// <see cref="IOptionsMonitor{TOptions}"/> or from the configuration. If a value cannot be bound to your options, or makes a listener throw, the
    /// error is logged with the key, the last valid value stays in effect, and the health check <c>raftkv-settings</c> is degraded.
    /// </remarks>
    public static RaftKvBuilder AddLiveConfiguration(this RaftKvBuilder builder, IConfigurationBuilder configuration, string prefix = "settings/")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(configuration);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        StoreConfigurationProvider configurationProvider = new();
        configuration.Add(configurationProvider);
        AsyncValidatingOptionsRegistration.Add(builder.Services);
        SettingsCatchUpTracker catchUpTracker = new(builder.Key, prefix);
        builder.Services.AddSingleton(catchUpTracker).AddSingleton(
            provider => new LiveSettingsPrefix(ConfidentialPrefixRegistration.KeyPrefixOf(provider, builder.Key).Text + prefix, builder.Key));
        // The service key tells the reporters of several prefixes apart.
        builder.Services.AddKeyedSingleton(
            configurationProvider, (provider, _) => new SettingsProblemReporter(builder.Key, new GuardedLogger<KeyValueStore>(provider)));
        builder.Services.AddSingleton(GetReporter);
        AddSettingsHealthCheck(builder);
        builder.Services.AddSingleton<IHostedService>(provider =>
        {
            ILogger logger = new GuardedLogger<KeyValueStore>(provider);
            IKeyValueStore store = builder.GetStoreOrClient(provider);
            SettingsProblemReporter reporter = GetReporter(provider);
            StoreContext.Of(store).Diagnostics?.AddRefusedSettings(() => reporter.RefusedKeys);
            OptionsBindingValidator validator = new(builder.Services, provider, configurationProvider, logger);
            ValidatingSettingsPublisher publisher = new(configurationProvider, validator, reporter, logger);
            CancellationToken applicationStarted = provider.GetService<IHostApplicationLifetime>()?.ApplicationStarted
                ?? new CancellationToken(canceled: true);
            return new LiveSettingsWatcher(
                store, prefix, publisher, catchUpTracker, logger, provider.GetService<IConfiguration>(), configurationProvider, applicationStarted);
        });
        return builder;

        SettingsProblemReporter GetReporter(IServiceProvider provider) =>
            provider.GetRequiredKeyedService<SettingsProblemReporter>(configurationProvider);
    }

    /// <summary>Stores the data protection keys in a store, so that all replicas accept each other's cookies and tokens.</summary>
    /// <param name="protection">The result of <c>services.AddDataProtection()</c>.</param>
    /// <param name="key">The store's service key. Default null, for the store that is registered without a key.</param>
    /// <param name="prefix">The key prefix under which the data protection keys are stored.</param>
    /// <remarks>
    /// The keys are marked with a <see cref="ConfidentialPrefix"/>. Anyone with access to the store's files or backups can read them, unless you
    /// encrypt them, for example with <c>ProtectKeysWithCertificate</c>. A web application loads the keys in the background when it starts.
    /// Until then, requests wait for a limited time, except for Kubernetes probes and the paths of <c>MapHealthChecks</c>. To keep users away
    /// meanwhile, add <see cref="HealthExtensions.AddRaftKvKeyRing"/>.
    /// </remarks>
    public static IDataProtectionBuilder PersistKeysToRaftKv(
        this IDataProtectionBuilder protection, string? key = null, string prefix = "data-protection/")
    {
        ArgumentNullException.ThrowIfNull(protection);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        RaftKvBuilder storeBuilder = new(protection.Services, key);
        protection.Services.AddConfidentialPrefix(prefix, key);
        protection.Services.AddOptions<KeyManagementOptions>().Configure<IServiceProvider>((options, provider) =>
            options.XmlRepository = new DataProtectionKeyRepository(storeBuilder.GetStoreOrClient(provider), prefix, TimeProvider.System));
        protection.Services.TryAddSingleton<KeyRingLoader>();
        protection.Services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IStartupFilter, KeyRingLoader>(static provider => provider.GetRequiredService<KeyRingLoader>()));
        KeyRingPreloadSuppressor.DisablePreload(protection.Services);
        return protection;
    }

    // One check covers all prefixes of a store.
    private static void AddSettingsHealthCheck(RaftKvBuilder builder) => builder.Services.PostConfigure<HealthCheckServiceOptions>(checks =>
    {
        string name = builder.Key is null ? "raftkv-settings" : $"raftkv-{builder.Key}-settings";
        if (checks.Registrations.All(check => check.Name != name))
            checks.Registrations.Add(new HealthCheckRegistration(name, CreateCheck, HealthStatus.Degraded, ["settings"]));

        SettingsHealthCheck CreateCheck(IServiceProvider provider) => new(
            [.. provider.GetServices<SettingsProblemReporter>().Where(reporter => reporter.StoreKey == builder.Key)],
            [
                .. provider.GetServices<ConfidentialPrefix>().Where(marked => marked.StoreKey == builder.Key).Select(static marked => marked.Prefix)
                    .AsSeenBehind(ConfidentialPrefixRegistration.KeyPrefixOf(provider, builder.Key)),
            ]);
    });

    // On its own port, a member responds on dedicated threads.
    private static bool NeedsThreadPool(RaftKvBuilder builder, IServiceProvider provider) =>
        StoreContext.Of(builder.GetStoreOrClient(provider)).IsClient
        || provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(builder.Key ?? Options.DefaultName).Connections
            is HttpConnectionProvider;

    private static TimeProvider GetLeaseClock(RaftKvBuilder builder, IServiceProvider provider) =>
        TestOptionOverrides.LeaseClockOf(
            provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(builder.Key ?? Options.DefaultName), provider);
}
