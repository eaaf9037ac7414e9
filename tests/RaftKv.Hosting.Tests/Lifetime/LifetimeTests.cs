using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>The store is open for whoever needs it, and closes last.</summary>
public sealed class LifetimeTests
{
    private static Dictionary<string, string?> Settings => new() { ["RaftKv:RequestTimeout"] = "00:00:30", ["RaftKv:LogSegmentBytes"] = "65536" };

    [Fact]
    public async Task A_put_before_the_host_starts_opens_the_store_but_reading_its_status_does_not()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(folder, Settings, static builder => builder.AddRaftKv());
        Assert.Equal(RaftKvError.NotOpen, Assert.IsType<RaftKvException>(host.Store.Status.Fault).Error);
        Assert.Empty(Directory.GetFileSystemEntries(folder.Path));

        await host.Store.PutAsync("seed", "1");
        await host.Host.StartAsync(TestContext.Current.CancellationToken);

        Assert.Equal("1", (await host.Store.GetAsync("seed"))?.ValueText);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Hosted_services_can_write_at_every_lifecycle_step_regardless_of_registration_order(bool areConcurrent)
    {
        using TemporaryFolder folder = new();
        await using (TestHost host = TestHost.Build(folder, Settings, builder =>
        {
            builder.Services.Configure<HostOptions>(host => host.ServicesStartConcurrently = host.ServicesStopConcurrently = areConcurrent);
            builder.Services.AddSingleton<IHostedService>(provider => new Writer(provider.GetRequiredService<IKeyValueStore>(), "before"));
            builder.AddRaftKv();
            builder.Services.AddSingleton<IHostedService>(provider => new Writer(provider.GetRequiredService<IKeyValueStore>(), "after"));
        }))
        {
            await host.Host.StartAsync(TestContext.Current.CancellationToken);
            await host.Host.StopAsync(TestContext.Current.CancellationToken);
            await host.Store.Completion;
        }

        await using TestHost next = await TestHost.StartAsync(folder);
        Assert.Equal(12, await next.Store.CountAsync(KeyRange.All));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Data_protection_logs_no_startup_failure_with_or_without_a_quorum(int members)
    {
        using TemporaryFolder folder = new();
        Dictionary<string, string?> settings = Settings;
        settings["RaftKv:NodeId"] = "1";
        settings["RaftKv:Members"] = string.Join(',', FreePorts.Pick(members).Select(static (address, at) => $"{at + 1}={address}"));
        await using TestHost host = TestHost.Build(folder, settings, static builder =>
        {
            builder.Services.AddDataProtection().PersistKeysToRaftKv();
            builder.AddRaftKv();
            // As authentication and sessions do.
            builder.Services.AddDataProtection();
        });

        await host.Host.StartAsync(TestContext.Current.CancellationToken);

        Assert.DoesNotContain(host.Log.Lines, static line => line.Contains("key ring", StringComparison.OrdinalIgnoreCase));
    }

    private sealed class Writer(IKeyValueStore store, string name) : IHostedLifecycleService
    {
        private bool _isStopped;

        public Task StartingAsync(CancellationToken cancellationToken) => WriteAsync("starting");

        public Task StartAsync(CancellationToken cancellationToken) => WriteAsync("start");

        public Task StartedAsync(CancellationToken cancellationToken) => WriteAsync("started");

        public Task StoppingAsync(CancellationToken cancellationToken) => WriteAsync("stopping");

        public Task StopAsync(CancellationToken cancellationToken) => WriteAsync("stop");

        public async Task StoppedAsync(CancellationToken cancellationToken)
        {
            await WriteAsync("stopped");
            _isStopped = true;
        }

        // The test's own end stops the host once more.
        private Task WriteAsync(string step) => _isStopped ? Task.CompletedTask : store.PutAsync($"{name}/{step}", "").AsTask();
    }
}
