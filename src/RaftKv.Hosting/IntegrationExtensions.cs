using Medallion.Threading;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Caching;
using RaftKv.Hosting.Locks;
using RaftKv.Hosting.Protection;
using RaftKv.Hosting.Settings;
using RaftKv.Hosting.Setup;

namespace RaftKv.Hosting;

/// <summary>What applications and their packages already ask for, served by a store.</summary>
public static class IntegrationExtensions
{
    /// <summary>
    /// Serves <see cref="IDistributedLockProvider"/>, <see cref="IDistributedReaderWriterLockProvider"/> and
    /// <see cref="IDistributedSemaphoreProvider"/> of DistributedLock.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <remarks>
    /// A holder that dies or cannot reach the cluster is followed by the next one after ten seconds; its handle's lost token is cancelled before. For
    /// fencing tokens use <c>store.Locks</c>.
    /// </remarks>
    public static RaftKvBuilder AddDistributedLocks(this RaftKvBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(provider => new StoreLockProvider(builder.GetAny(provider)));
        builder.Services.AddSingleton<IDistributedLockProvider>(static provider => provider.GetRequiredService<StoreLockProvider>());
        builder.Services.AddSingleton<IDistributedReaderWriterLockProvider>(static provider => provider.GetRequiredService<StoreLockProvider>());
        builder.Services.AddSingleton<IDistributedSemaphoreProvider>(static provider => provider.GetRequiredService<StoreLockProvider>());
        return builder;
    }

    /// <summary>Serves <see cref="IDistributedCache"/>: sessions, <c>HybridCache</c> and what else asks for it.</summary>
    /// <param name="builder">The store.</param>
    /// <param name="prefix">Where the entries are: the beginning of their keys.</param>
    /// <remarks>
    /// Every instance sees at once what another one has set. An entry without an expiration stays until it is removed. The largest value is somewhat
    /// less than <see cref="RaftKvOptions.RequestBytesMax"/>. <c>HybridCache</c> also keeps copies in each process, which a change on another
    /// instance does not reach before <c>LocalCacheExpiration</c>. Output caching does not use this interface, and stays in each process.
    /// Old entries are not kept in the history (<see cref="KeyValueStore.DropOldValuesAsync"/>).
    /// </remarks>
    public static RaftKvBuilder AddDistributedCache(this RaftKvBuilder builder, string prefix = "cache/")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        builder.Services.AddOptions().AddSingleton(new ConfidentialPrefix(prefix, builder.Key));
        builder.Services.AddSingleton<IDistributedCache>(provider => new StoreCache(builder.GetAny(provider), prefix, ClockOf(builder, provider)));
        return builder;
    }

    /// <summary>
    /// Brings keys of the store into the application's configuration, and every change of them within moments: <c>settings/Shop/Title</c> is
    /// <c>Shop:Title</c> there.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <param name="configuration">The application's: <c>builder.Configuration</c>. What comes from the store replaces what is there.</param>
    /// <param name="prefix">Where the settings are: the beginning of their keys.</param>
    /// <remarks>
    /// They are there once the store is open, moments after the application has started, also without a majority of the members.
    /// Read them through <see cref="IOptionsMonitor{TOptions}"/> or from the configuration itself. A value from which the application's options
    /// cannot be made, or at which a listener fails, is logged with its key, and the last good one holds.
    /// </remarks>
    public static RaftKvBuilder AddLiveConfiguration(this RaftKvBuilder builder, IConfigurationBuilder configuration, string prefix = "settings/")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(configuration);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        StoreSettings settings = new();
        configuration.Add(settings);
        SettingsProgress progress = new(builder.Key, prefix);
        builder.Services.AddSingleton(progress);
        builder.Services.AddSingleton<IHostedService>(provider =>
        {
            ILogger logger = provider.GetRequiredService<ILogger<KeyValueStore>>();
            SettingsFilter filter = new(settings, new OptionsProbe(builder.Services, provider), logger);
            CancellationToken started = provider.GetService<IHostApplicationLifetime>()?.ApplicationStarted ?? new CancellationToken(canceled: true);
            return new SettingsFeed(builder.GetAny(provider), prefix, filter, progress, logger, started);
        });
        return builder;
    }

    /// <summary>
    /// Keeps the keys of data protection in a store, so that cookies and tokens of one instance are good on all: <c>services.AddDataProtection()
    /// .PersistKeysToRaftKv()</c>.
    /// </summary>
    /// <param name="protection">The application's data protection.</param>
    /// <param name="key">The store's key; null, the default, for the one without a key.</param>
    /// <param name="prefix">Where the keys are: the beginning of their names.</param>
    /// <remarks>
    /// They are marked by a <see cref="ConfidentialPrefix"/>. Who reads the store's files or backups reads the keys, unless they are encrypted as
    /// well (<c>ProtectKeysWithCertificate</c>).
    /// </remarks>
    public static IDataProtectionBuilder PersistKeysToRaftKv(
        this IDataProtectionBuilder protection, string? key = null, string prefix = "data-protection/")
    {
        ArgumentNullException.ThrowIfNull(protection);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        RaftKvBuilder store = new(protection.Services, key);
        protection.Services.AddSingleton(new ConfidentialPrefix(prefix, key));
        protection.Services.AddOptions<KeyManagementOptions>().Configure<IServiceProvider>((options, provider) =>
            options.XmlRepository = new StoreKeyRing(store.GetAny(provider), prefix, TimeProvider.System));
        KeyRingPreload.TurnOff(protection.Services);
        return protection;
    }

    private static TimeProvider ClockOf(RaftKvBuilder builder, IServiceProvider provider) =>
        TestSettings.LeaseTimeOf(provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(builder.Key ?? Options.DefaultName), provider);
}
