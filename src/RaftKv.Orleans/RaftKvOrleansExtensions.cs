using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;
using Orleans.Serialization.Serializers;
using Orleans.Storage;
using RaftKv;
using RaftKv.Hosting.Running;
using RaftKv.Orleans.Providers;

namespace Orleans.Hosting;

/// <summary>Adds Orleans providers that keep their data in the application's <see cref="IKeyValueStore"/>.</summary>
/// <remarks>Register the store with <c>AddRaftKv</c>, or a client with <c>AddRaftKvClient</c>, before or after these calls.</remarks>
public static class RaftKvOrleansExtensions
{
    /// <summary>Keeps the silo's membership table in the store.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options.</param>
    /// <remarks>
    /// Startup waits until the store has a quorum, for up to <see cref="ClusterMembershipOptions.MaxJoinAttemptTime"/>. The web server starts
    /// later, so the store cannot use <c>UseHttpPort</c>.
    /// </remarks>
    public static ISiloBuilder UseRaftKvClustering(this ISiloBuilder builder, Action<RaftKvClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Func<IServiceProvider, OrleansStoreAdapter> createStoreAdapter = AddProvider(builder.Services, Options.DefaultName, configure);
        builder.Services.AddSingleton<IMembershipTable>(
            provider => new MembershipTable(createStoreAdapter(provider), provider.GetService<ILocalSiloDetails>()?.SiloAddress));
        return builder;
    }

    /// <summary>Finds the gateways of the silos in the store.</summary>
    /// <param name="builder">The Orleans client. It needs the service ID and cluster ID of the silos.</param>
    /// <param name="configure">Sets the options.</param>
    public static IClientBuilder UseRaftKvClustering(this IClientBuilder builder, Action<RaftKvClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Func<IServiceProvider, OrleansStoreAdapter> createStoreAdapter = AddProvider(builder.Services, Options.DefaultName, configure);
        builder.Services.AddSingleton<IGatewayListProvider>(
            provider => new GatewayListProvider(createStoreAdapter(provider), provider.GetRequiredService<IOptions<GatewayOptions>>().Value));
        return builder;
    }

    /// <summary>Enables reminders, and keeps them in the store.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options.</param>
    /// <inheritdoc cref="UseRaftKvClustering(ISiloBuilder, Action{RaftKvClusteringOptions})" path="/remarks"/>
    public static ISiloBuilder UseRaftKvReminderService(this ISiloBuilder builder, Action<RaftKvReminderTableOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Func<IServiceProvider, OrleansStoreAdapter> createStoreAdapter = AddProvider(builder.Services, Options.DefaultName, configure);
        builder.AddReminders().Services.AddSingleton<IReminderTable>(provider => new ReminderTable(createStoreAdapter(provider)));
        return builder;
    }

    /// <summary>Makes the store the default grain storage, for grains that do not name a storage provider.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options.</param>
    public static ISiloBuilder AddRaftKvGrainStorageAsDefault(this ISiloBuilder builder, Action<RaftKvGrainStorageOptions>? configure = null) =>
        builder.AddRaftKvGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configure);

    /// <summary>Adds a named storage provider that keeps grain state in the store.</summary>
    /// <param name="builder">The silo.</param>
    /// <param name="name">The name by which grains select the provider. It is not part of the keys.</param>
    /// <param name="configure">Sets the options.</param>
    /// <remarks>A serialized state must fit into one request, which is 1.5 MiB by default.</remarks>
    public static ISiloBuilder AddRaftKvGrainStorage(this ISiloBuilder builder, string name, Action<RaftKvGrainStorageOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        Func<IServiceProvider, OrleansStoreAdapter> createStoreAdapter = AddProvider(builder.Services, name, configure);
        builder.Services.TryAddEnumerable(ServiceDescriptor.Transient<
            IPostConfigureOptions<RaftKvGrainStorageOptions>, DefaultStorageProviderSerializerOptionsConfigurator<RaftKvGrainStorageOptions>>());
        builder.Services.AddGrainStorage(
            name,
            (provider, _) => new GrainStorage(
                createStoreAdapter(provider), OptionsOf<RaftKvGrainStorageOptions>(provider, name).GrainStorageSerializer,
                provider.GetRequiredService<IActivatorProvider>()));
        return builder;
    }

    private static Func<IServiceProvider, OrleansStoreAdapter> AddProvider<TOptions>(
        IServiceCollection services, string name, Action<TOptions>? configure)
        where TOptions : RaftKvProviderOptions
    {
        OptionsBuilder<TOptions> options = services.AddOptions<TOptions>(name)
            .Validate(static options => !string.IsNullOrEmpty(options.KeyPrefix), $"{typeof(TOptions).Name}.KeyPrefix must not be empty.")
            .Validate<IServiceProvider>(
                static (options, provider) => provider.GetKeyedService<IKeyValueStore>(options.StoreKey) is not null,
                $"No store is registered for {typeof(TOptions).Name}. Call AddRaftKv or AddRaftKvClient. If it is a keyed service, set StoreKey.")
            .ValidateOnStart();
        if (configure is not null)
            options.Configure(configure);
        DefaultHistoryLimitService.Add(services, provider => OptionsOf<TOptions>(provider, name).StoreKey);
        return provider => new OrleansStoreAdapter(provider, OptionsOf<TOptions>(provider, name));
    }

    private static TOptions OptionsOf<TOptions>(IServiceProvider provider, string name) =>
        provider.GetRequiredService<IOptionsMonitor<TOptions>>().Get(name);
}
