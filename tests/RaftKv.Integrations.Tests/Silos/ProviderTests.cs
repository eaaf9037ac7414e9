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

    protected IServiceProvider Silo(string service = "shop", string cluster = "blue", IKeyValueStore? store = null)
    {
        Builder builder = new();
        ((ISiloBuilder)builder).UseRaftKvClustering().UseRaftKvReminderService().AddRaftKvGrainStorage("s");
        ((IClientBuilder)builder).UseRaftKvClustering();
        if (this is GrainStorageTests)
            builder.Services.AddSerializer().AddSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>();
        builder.Services.AddSingleton(store ?? Test.Store)
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = (service, cluster));
        _providers.Add(builder.Services.BuildServiceProvider());
        return _providers[^1];
    }

    private sealed class Builder : ISiloBuilder, IClientBuilder
    {
        public IServiceCollection Services { get; } = new ServiceCollection();

        public IConfiguration Configuration { get; } = new ConfigurationBuilder().Build();
    }
}
