using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting.Nodes;
using RaftKv.Hosting.Running;
using RaftKv.Hosting.Setup;
using RaftKv.Hosting.Work;
using RaftKv.Node;
using RaftKv.Storage.Disk;

namespace RaftKv.Hosting;

/// <summary>Adds stores and custom state machines to .NET applications.</summary>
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

    /// <summary>
    /// Makes an open store, such as a member of a <c>MemoryCluster</c>, the application's store in a test. Everything that is registered for the
    /// store follows it: handlers, jobs, views and health checks.
    /// </summary>
    /// <param name="services">The application's services. With <c>WebApplicationFactory</c>, those of <c>ConfigureServices</c>.</param>
    /// <param name="store">The store. It stays open when the application stops.</param>
    /// <param name="key">The service key of the store to replace. Default null, for the store that is registered without a key.</param>
    /// <remarks>
    /// Call it before or after <c>AddRaftKv</c>, or after <c>AddRaftKvClient</c>. The settings with which the application would open its own store
    /// have no effect.
    /// </remarks>
    /// <exception cref="InvalidOperationException">The store's registration has already been replaced.</exception>
    public static IServiceCollection UseRaftKvStore(this IServiceCollection services, KeyValueStore store, string? key = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(store);
        AddStore(services, key, configure: null);
        StoreRegistration? registration = services.Where(static service => !service.IsKeyedService)
            .Select(static service => service.ImplementationInstance).OfType<StoreRegistration>().FirstOrDefault(added => added.Key == key);
        if (registration is null || !services.Contains(registration.Store))
        {
            throw new InvalidOperationException(
                "The application's KeyValueStore is already replaced. Call UseRaftKvStore once for each store, and do not register it yourself.");
        }
        // The container disposes of what a factory returns, but not of an instance.
        Replace(registration.Store, ServiceDescriptor.KeyedSingleton(key, store));
        Replace(registration.Interface, ServiceDescriptor.KeyedSingleton<IKeyValueStore>(key, store));
        Replace(registration.Lifetime, ServiceDescriptor.Singleton<IHostedService>(provider =>
        {
            Attach(store, provider, key);
            return new BorrowedStoreService();
        }));
        return services.PostConfigure<RaftKvOptions>(key ?? Options.DefaultName, options =>
        {
            options.InMemory = true;
            options.LeaseTimeProvider = store.CustomLeaseClock ?? TimeProvider.System;
            TestOptionOverrides.ApplyInMemoryMode(options);
        });

        void Replace(ServiceDescriptor original, ServiceDescriptor replacement)
        {
            if (services.IndexOf(original) is >= 0 and var index)
                services[index] = replacement;
        }
    }

    /// <summary>
    /// Adds a node that replicates your own state machine, and is configured by the section <c>RaftNode</c>. Inject
    /// <see cref="HostedNode{TMachine}"/> to use it.
    /// </summary>
    /// <typeparam name="TMachine">The state machine.</typeparam>
    /// <param name="builder">The application.</param>
    /// <param name="createMachine">
    /// Creates the state machine from the application's services and the directory for its files. It is called for each attempt to open the node,
    /// and must return a new instance. The host disposes of every instance that is disposable.
    /// </param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    /// <remarks>
    /// The node starts and stops like a store, and can run beside stores. This also adds the health checks <c>raftnode-live</c>,
    /// <c>raftnode-ready</c> and <c>raftnode-quorum</c>, with the tags <c>live</c>, <c>ready</c> and <c>quorum</c>.
    /// </remarks>
    /// <exception cref="InvalidOperationException">The application already has a node.</exception>
    public static RaftNodeBuilder AddRaftNode<TMachine>(
        this IHostApplicationBuilder builder, Func<IServiceProvider, IStorageDirectory, TMachine> createMachine,
        Action<HostedNodeOptions>? configure = null)
        where TMachine : class, IStateMachine
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Services.AddRaftNode(createMachine, configure);
    }

    /// <inheritdoc
    ///     cref="AddRaftNode{TMachine}(IHostApplicationBuilder, Func{IServiceProvider, IStorageDirectory, TMachine}, Action{HostedNodeOptions})"/>
    /// <param name="services">The application's services.</param>
    /// <param name="createMachine">Creates a new state machine for each attempt to open the node.</param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    public static RaftNodeBuilder AddRaftNode<TMachine>(
        this IServiceCollection services, Func<IServiceProvider, IStorageDirectory, TMachine> createMachine,
        Action<HostedNodeOptions>? configure = null)
        where TMachine : class, IStateMachine
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(createMachine);
        NodeRegistration.Add(services, createMachine);
        services.AddSingleton(static provider => new HostedNode<TMachine>(NodeRegistration.GetMember(provider)));
        if (configure is not null)
            services.Configure(configure);
        return new RaftNodeBuilder(services);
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
                .PostConfigure(OptionsReader.DropBackupWithBlankFolder).PostConfigure<IServiceProvider>(TestOptionOverrides.Apply).ValidateOnStart();
            services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<RaftKvOptions>, RaftKvOptionsValidator>());
            StoreRegistration registration = new(
                key,
                ServiceDescriptor.KeyedSingleton(key, (provider, _) => Attach(CreateStore(provider, optionsName), provider, key)),
                ServiceDescriptor.KeyedSingleton<IKeyValueStore>(key, (provider, _) => builder.GetStore(provider)),
                ServiceDescriptor.Singleton<IHostedService>(provider => MemberLifetimeService.Create(
                    provider, new StoreMember(builder.GetStore(provider)),
                    provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(optionsName), new GuardedLogger<KeyValueStore>(provider))));
            services.Add([registration.Store, registration.Interface, registration.Lifetime, ServiceDescriptor.Singleton(registration)]);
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
        options.SuspendBackgroundWork |= BackgroundWorkGate.IsSuspendedInConfiguration(provider);
        return MemberDirectorySelector.CreateMember(
            provider, options, static storeOptions => KeyValueStore.Prepare(storeOptions, opensOnDemand: true), static store => store.Completion);
    }

    private static KeyValueStore Attach(KeyValueStore store, IServiceProvider provider, string? key)
    {
        store.Operations.JobAndQueueHandler = new JobAndQueueAdminHandler(
            store, provider.GetService<TimeProvider>() ?? TimeProvider.System, WorkPrefix.Of(provider, key)).RunAndSerializeAsync;
        return new StoreServiceProviderBinding(provider, key).BindTo(store);
    }
}
