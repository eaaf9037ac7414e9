using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace RaftKv.Hosting.Tests;

/// <summary>Applications as users build them, with their content root in a folder that goes with the test.</summary>
internal sealed class TestHost : IAsyncDisposable
{
    /// <summary>For requests that only a bug keeps waiting.</summary>
    public const string RequestTime = "00:01:00";

    private TestHost(IHost host, LineLogger log) => (Host, Log) = (host, log);

    public IHost Host { get; }

    public LineLogger Log { get; }

    public IServiceProvider Services => Host.Services;

    public KeyValueStore Store => Services.GetRequiredService<KeyValueStore>();

    /// <summary>Builds an application; it does not run yet.</summary>
    /// <param name="folder">Its content root.</param>
    /// <param name="settings">Its configuration.</param>
    /// <param name="add">Adds what the test is about.</param>
    public static TestHost Build(TemporaryFolder folder, Dictionary<string, string?> settings, Action<HostApplicationBuilder> add)
    {
        LineLogger log = new();
        HostApplicationBuilder builder = new(
            new HostApplicationBuilderSettings { ContentRootPath = folder.Path, DisableDefaults = true, EnvironmentName = Environments.Development });
        builder.Configuration.AddInMemoryCollection(settings);
        builder.Services.AddSingleton<ILoggerFactory>(log);
        add(builder);
        return new TestHost(builder.Build(), log);
    }

    /// <summary>The options of a web application that needs no setting for its store.</summary>
    public static WebApplicationOptions InDevelopment(TemporaryFolder contentRoot) =>
        new() { ContentRootPath = contentRoot.Path, EnvironmentName = Environments.Development };

    /// <summary>Builds an application with one store and starts it.</summary>
    public static async Task<TestHost> StartAsync(TemporaryFolder folder, Action<HostApplicationBuilder>? add = null)
    {
        TestHost host = Build(folder, new() { ["RaftKv:RequestTimeout"] = RequestTime, ["RaftKv:LogSegmentBytes"] = "65536" }, builder =>
        {
            builder.AddRaftKv();
            add?.Invoke(builder);
        });
        await host.Host.StartAsync(TestContext.Current.CancellationToken);
        return host;
    }

    /// <summary>Stops the clock of the store's leases, so that a stall of the machine cannot expire a lock or a leadership.</summary>
    public static void FreezeLeases(HostApplicationBuilder builder) =>
        builder.AddRaftKv(static options => options.LeaseTimeProvider = new FakeTimeProvider());

    /// <summary>Opens an in-memory store without an application.</summary>
    public static Task<KeyValueStore> OpenStoreAsync(TimeProvider? leaseTime = null) =>
        KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, LeaseTimeProvider = leaseTime });

    public async ValueTask DisposeAsync()
    {
        if (Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.IsCancellationRequested)
            await Host.StopEvenIfRemovedAsync();
        await ((IAsyncDisposable)Host).DisposeAsync();
    }
}
