using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Tests.Boundary;

/// <summary>Source: docs/guarantees.md, "Your code".</summary>
public sealed class HostedDecoratorTests
{
    [Long]
    [Fact]
    public async Task Hosted_work_outlasts_a_decorator_that_throws_for_a_while()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        using TemporaryFolder folder = new();
        await using KeyValueStore member = await KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory() }, token);
        await member.PutAsync("settings/number", "1", cancellationToken: token);
        await member.Queues.EnqueueAsync("queue", "1"u8.ToArray(), token);
        int calls = 0;
        PassThrough store = new(member) { Before = (_, _) => ArgumentOutOfRangeException.ThrowIfLessThan(Interlocked.Increment(ref calls), 20) };
        await using TestHost host = TestHost.Build(folder, [], builder =>
        {
            builder.Services.AddSingleton<IKeyValueStore>(store).AddHostedService<Worker>();
            new RaftKvBuilder(builder.Services).AddView("settings/", ViewTests.ViewJson.Default.Int32).AddLiveConfiguration(builder.Configuration)
                .AddServiceRegistration("done/registration", static _ => "address")
                .AddQueueHandler<int, Worker>("queue", ViewTests.ViewJson.Default.Int32).AddJob<Worker>("job", TimeSpan.FromSeconds(1));
        });

        await host.Host.StartAsync(token);

        Assert.Single((await host.Services.GetRequiredService<PrefixView<int>>().WaitAsync(0, token)).Items);
        await Until.True(() => host.Services.GetRequiredService<IConfiguration>()["number"] == "1", "the setting applies");
        await Until.True(async () => await member.CountAsync(KeyRange.Prefix("done/"), token) == 4, "each kind of work has run");
    }

    private sealed class Worker(IKeyValueStore store) : LeaderBackgroundService(store), IQueueHandler<int>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) => ReportAsync("handler");

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => ReportAsync("job");

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => ReportAsync("leader");

        private async Task ReportAsync(string work) => await Store.PutAsync($"done/{work}", "");
    }
}
