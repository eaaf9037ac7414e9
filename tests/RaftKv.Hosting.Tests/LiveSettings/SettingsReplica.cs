using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Settings;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>An application with live settings from a store that outlives it.</summary>
internal sealed class SettingsReplica(TemporaryFolder folder, TestHost host, IKeyValueStore store) : IAsyncDisposable
{
    public IConfiguration Configuration => host.Services.GetRequiredService<IConfiguration>();

    /// <summary>Returns when the application has loaded its settings.</summary>
    public static async Task<SettingsReplica> StartAsync(IKeyValueStore store, Action<HostApplicationBuilder> add, string prefix = "settings/")
    {
        TemporaryFolder folder = new();
        TestHost host = TestHost.Build(folder, [], builder =>
        {
            builder.Services.AddSingleton(store).AddHealthChecks();
            new RaftKvBuilder(builder.Services).AddLiveConfiguration(builder.Configuration, prefix);
            add(builder);
        });
        await host.Host.StartAsync(TestContext.Current.CancellationToken);
        foreach (SettingsCatchUpTracker tracker in host.Services.GetServices<SettingsCatchUpTracker>())
            await Until.True(() => tracker.HasCaughtUpAsync(store, CancellationToken.None).AsTask(), "the settings are loaded");
        return new SettingsReplica(folder, host, store);
    }

    /// <summary>Runs steps that are separated by spaces: <c>A=1</c> puts, <c>A</c> deletes, <c>A=1,B</c> does both, <c>!</c> compacts.</summary>
    public static async Task WriteAsync(IKeyValueStore store, string steps, string section = "")
    {
        foreach (string step in steps.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            if (step == "!")
                await store.CompactAsync((await store.PutAsync("elsewhere", "")).Revision);
            else
                await store.TransactAsync(Transaction.Always([.. step.Split(',').Select(ToOperation)]));
        }

        Operation ToOperation(string edit) => edit.Split('=') is [var name, var value]
            ? Operation.Put($"settings/{section}{name}", value)
            : Operation.Delete($"settings/{section}{edit}");
    }

    /// <summary>Runs steps, and returns when the application has processed and reported them.</summary>
    public async Task EditAsync(string steps, string section = "")
    {
        await WriteAsync(store, steps, section);
        CancellationToken stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        for (int i = 0; i < 2; i++)
        {
            string mark = $"{Guid.NewGuid()}";
            await store.PutAsync("settings/Mark", mark);
            await Until.True(() => Configuration["Mark"] == mark || stopping.IsCancellationRequested, "the settings are there");
        }
        Assert.False(stopping.IsCancellationRequested);
    }

    public IOptionsMonitor<T> Monitor<T>() => host.Services.GetRequiredService<IOptionsMonitor<T>>();

    public T Create<T>()
        where T : class => host.Services.GetRequiredService<IOptionsFactory<T>>().Create(Options.DefaultName);

    /// <summary>The values of a section, such as <c>A=1,B=2</c>.</summary>
    public string Describe(string section) =>
        string.Join(',', Configuration.GetSection(section).GetChildren().Select(static child => $"{child.Key}={child.Value}"));

    public string[] Logged(int eventId) => [.. host.Log.Warnings.Where(line => line.EventId == eventId).Select(static line => line.Text)];

    public async Task<HealthStatus> CheckHealthAsync() => (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Status;

    public async ValueTask DisposeAsync()
    {
        await host.DisposeAsync();
        folder.Dispose();
    }
}
