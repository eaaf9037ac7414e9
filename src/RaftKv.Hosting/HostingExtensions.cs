using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Hosting.Setup;
using RaftKv.Hosting.Work;

namespace RaftKv.Hosting;

/// <summary>Adds stores to .NET applications.</summary>
/// <remarks>
/// You can inject <see cref="IKeyValueStore"/> and <see cref="KeyValueStore"/> anywhere, even before the store is open. The store opens in the
/// background, so startup does not wait for other members. An earlier call opens it on demand. At shutdown, the member drains its requests and closes
/// after all other services have stopped.
/// </remarks>
public static class HostingExtensions
{
    private const string SectionName = "RaftKv";
    private const string ClustersSectionName = "Clusters";

    // Subsections that are not options of the default store. "Client" belongs to AddRaftKvClient.
    private static readonly string[] NonOptionSectionNames = [ClustersSectionName, "Client"];

    /// <summary>Adds a store that is configured by the section <c>RaftKv</c>.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    public static RaftKvBuilder AddRaftKv(this IHostApplicationBuilder builder, Action<RaftKvOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Services.AddRaftKv(configure);
    }

    /// <summary>Adds a store with a key, for applications that belong to several clusters.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="key">
    /// The service key. With the key <c>billing</c>, inject <c>[FromKeyedServices("billing")] IKeyValueStore</c>, and configure the section
    /// <c>RaftKv:Clusters:billing</c>.
    /// </param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    public static RaftKvBuilder AddRaftKv(this IHostApplicationBuilder builder, string key, Action<RaftKvOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Services.AddRaftKv(key, configure);
    }

    /// <inheritdoc cref="AddRaftKv(IHostApplicationBuilder, Action{RaftKvOptions})"/>
    /// <param name="services">The application's services.</param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    public static RaftKvBuilder AddRaftKv(this IServiceCollection services, Action<RaftKvOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        return AddStore(services, null, configure);
    }

    /// <inheritdoc cref="AddRaftKv(IHostApplicationBuilder, string, Action{RaftKvOptions})"/>
    /// <param name="services">The application's services.</param>
    /// <param name="key">The service key.</param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    public static RaftKvBuilder AddRaftKv(this IServiceCollection services, string key, Action<RaftKvOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(key);
        return AddStore(services, key, configure);
    }

    private static RaftKvBuilder AddStore(IServiceCollection services, string? key, Action<RaftKvOptions>? configure)
    {
        string optionsName = key ?? Options.DefaultName;
        OptionsBuilder<RaftKvOptions> optionsBuilder = services.AddOptions<RaftKvOptions>(optionsName);
        RaftKvBuilder builder = new(services, key);
        bool isAlreadyRegistered = services.Any(service => service.ServiceType == typeof(KeyValueStore) && service.ServiceKey as string == key);
        if (!isAlreadyRegistered)
        {
            optionsBuilder.Configure<IServiceProvider>((storeOptions, provider) => BindOptions(storeOptions, provider, key))
                .PostConfigure<IServiceProvider>(TestOptionOverrides.Apply).ValidateOnStart();
            services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<RaftKvOptions>, RaftKvOptionsValidator>());
            services.TryAddSingleton<UnusedStoreDetector>();
            services.AddKeyedSingleton(
                key, (provider, _) => new StoreServiceProviderBinding(provider, key).BindTo(CreateStore(provider, optionsName)));
            services.AddKeyedSingleton<IKeyValueStore>(key, (provider, _) => builder.GetStore(provider));
            services.AddSingleton<IHostedService>(provider => new StoreLifetimeService(
                builder.GetStore(provider), provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(optionsName),
                provider.GetService<IHostApplicationLifetime>(), provider.GetRequiredService<IOptions<HostOptions>>(),
                provider.GetRequiredService<UnusedStoreDetector>(), new GuardedLogger<KeyValueStore>(provider)));
        }
        if (configure is not null)
            optionsBuilder.Configure(configure);
        return builder;
    }

    private static void BindOptions(RaftKvOptions options, IServiceProvider provider, string? key)
    {
        options.ClusterId = key;
        if (provider.GetService<IConfiguration>() is not { } configuration)
            return;
        IConfigurationSection section = configuration.GetSection(SectionName);
        if (key is null)
            OptionsReader.Read(
                section, options, static sectionName => NonOptionSectionNames.Contains(sectionName, StringComparer.OrdinalIgnoreCase), configuration);
        else
            OptionsReader.Read(section.GetSection(ClustersSectionName).GetSection(key), options, static _ => false, configuration);
    }

    private static KeyValueStore CreateStore(IServiceProvider provider, string optionsName)
    {
        RaftKvOptions options = provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(optionsName);
        ILoggerFactory? loggerFactory = provider.GetService<ILoggerFactory>();
        StoreOptionsConverter converter = RaftKvOptionsValidator.CreateConverter(options, provider.GetService<IHostEnvironment>());
        DataDirectoryReservation? reservation = DataDirectoryReservation.CountDefaultDirectories(options) is > 1 and var defaultDirectoryCount
            ? DataDirectoryReservation.ReserveFirstFree(converter.CreateOptions(null).DataDirectory!, defaultDirectoryCount)
            : null;
        bool isDefaultDirectory = options.DataDirectory is null;
        options.DataDirectory ??= reservation?.Path;
        options.SuspendBackgroundWork |= BackgroundWorkGate.IsSuspendedInConfiguration(provider);
        KeyValueStoreOptions storeOptions = converter.CreateOptions(loggerFactory);
        if (storeOptions.DataDirectory is { } directory)
            provider.GetRequiredService<UnusedStoreDetector>().Add(options, directory, isDefaultDirectory);
        KeyValueStore store = KeyValueStore.Prepare(storeOptions, opensOnDemand: true);
        store.Operations.JobAndQueueHandler = new JobAndQueueAdminHandler(
            store, provider.GetService<TimeProvider>() ?? TimeProvider.System,
            WorkPrefix.Of(provider, optionsName == Options.DefaultName ? null : optionsName)).RunAndSerializeAsync;
        if (reservation is not null)
            _ = store.Completion.ContinueWith(
                _ => reservation.Dispose(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return store;
    }
}
