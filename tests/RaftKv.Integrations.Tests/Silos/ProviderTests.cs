using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Storage;
using RaftKv.Integrations.Tests.Support;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Registers the providers without the rest of a silo, which is slow to build. Each subclass runs embedded and over a client.</summary>
public abstract class ProviderTests(bool isRemote) : IAsyncLifetime
{
    private readonly List<ServiceProvider> _providers = [];

    private protected TestStore Test { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Test = await TestStore.StartAsync(isRemote);

    public async ValueTask DisposeAsync()
    {
        _providers.ForEach(provider => provider.Dispose());
        await Test.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected IServiceProvider Silo(
        string service = "shop", string cluster = "blue", IKeyValueStore? store = null, SiloAddress? self = null, TimeSpan wait = default)
    {
        Builder builder = new();
        ((ISiloBuilder)builder).UseRaftKvClustering().UseRaftKvReminderService().AddRaftKvGrainStorage("s");
        ((IClientBuilder)builder).UseRaftKvClustering();
        if (this is GrainStorageTests)
            builder.Services.AddSerializer().AddSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>();
        builder.Services.AddSingleton(store ?? Test.Store)
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = (service, cluster))
            .Configure<ClusterMembershipOptions>(options => (options.IAmAliveTablePublishTimeout, options.ProbeTimeout) = (wait, wait));
        if (self is not null)
            builder.Services.AddSingleton<ILocalSiloDetails>(new Details("silo", cluster, "host", self, self));
        _providers.Add(builder.Services.BuildServiceProvider());
        return _providers[^1];
    }

    private sealed record Details(string Name, string ClusterId, string DnsHostName, SiloAddress SiloAddress, SiloAddress GatewayAddress)
        : ILocalSiloDetails;

    private sealed class Builder : ISiloBuilder, IClientBuilder
    {
        public IServiceCollection Services { get; } = new ServiceCollection();

        public IConfiguration Configuration { get; } = new ConfigurationBuilder().Build();
    }
}
