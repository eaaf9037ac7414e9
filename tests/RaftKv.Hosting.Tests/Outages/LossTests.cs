using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Tests.Outages;

/// <summary>What an application and its operator see when a lease is lost.</summary>
[Long]
public sealed class LossTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly ConcurrentQueue<CancellationToken> _calls = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("leader service")]
    [InlineData("job")]
    [InlineData("handler")]
    public async Task Work_that_reports_its_cancellation_with_its_own_exception_runs_again(string kind)
    {
        await using TestHost host = await StartAsync(builder => _ = kind switch
        {
            "job" => builder.AddJob<Work>("job", TimeSpan.FromSeconds(1)).Services,
            "handler" => builder.AddQueueHandler<int, Work>("queue", ViewTests.ViewJson.Default.Int32).Services,
            _ => builder.Services.AddHostedService<Work>(),
        });
        CancellationToken stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        await host.Store.Queues.EnqueueAsync("queue", "1"u8.ToArray());
        await Until.True(() => !_calls.IsEmpty, "the work has begun");

        await RevokeLeasesAsync(host.Store);

        await Until.True(() => _calls.Count > 1 || stopping.IsCancellationRequested, "the work runs again");
        Assert.False(stopping.IsCancellationRequested);
        Assert.Equal(kind == "leader service", host.Log.Warnings.Any(line => line.EventId == 356));
        Assert.DoesNotContain(host.Log.Warnings, line => line.EventId is 311 or 330);
    }

    [Fact]
    public async Task Each_start_and_end_of_a_leadership_is_logged_with_the_service_and_the_reason()
    {
        await using TestHost host = await StartAsync(builder => builder.Services.AddHostedService<Work>());
        await Until.True(() => !_calls.IsEmpty, "the service leads");
        Assert.Matches("^Work is the leader", Assert.Single(Lines()));

        await RevokeLeasesAsync(host.Store);
        await Until.True(() => _calls.Count > 1, "the service leads again");
        await host.Host.StopAsync();

        await Until.True(() => Lines().Length == 4, "both ends are logged");
        Assert.Matches("^Work has lost.*revoked", Assert.Single(host.Log.Warnings, line => line.EventId == 352).Text);
        Assert.Single(Lines(), line => line.EndsWith("it is stopping", StringComparison.Ordinal));

        string[] Lines() => [.. host.Log.Lines.Where(line => line.Contains("elections/work", StringComparison.Ordinal))];
    }

    [Fact]
    public void A_pause_that_loses_a_thousand_locks_gives_one_warning()
    {
        FakeTimeProvider time = new();
        SimulatedMember.Run(members: 1, time, async member =>
        {
            await (await member.Store.Locks.AcquireAsync("locks/released")).ReleaseAsync();
            for (int number = 0; number < 1000; number++)
                await member.Store.Locks.AcquireAsync($"locks/{number}");

            time.Advance(TimeSpan.FromSeconds(15));
            for (int second = 0; second < 15; second++)
                await member.SettleAsync();

            Assert.Matches(@"lost 1000 .*locks/\d+ \(its lease was not renewed", Assert.Single(member.Log.Warnings).Text);
        });
    }

    [Fact]
    public async Task A_hosted_registration_is_listed_until_the_application_stops()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync(new FakeTimeProvider());
        await using TestHost host = TestHost.Build(_folder, [], builder =>
            new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(store)).AddServiceRegistration("billing", static _ => "10.0.0.1"));

        await host.Host.StartAsync();
        await Until.True(async () => await store.Services.ListAsync("billing") is [{ ValueText: "10.0.0.1" }], "the instance is listed");
        await host.Host.StopAsync();

        await Until.True(async () => await store.Services.ListAsync("billing") is [], "the instance is no longer listed");
    }

    private static async Task RevokeLeasesAsync(KeyValueStore store) =>
        await Task.WhenAll((await store.Leases.ListAsync()).Select(lease => store.Leases.RevokeAsync(lease).AsTask()));

    private Task<TestHost> StartAsync(Action<RaftKvBuilder> add) => TestHost.StartAsync(_folder, builder =>
    {
        TestHost.FreezeLeases(builder);
        add(new RaftKvBuilder(builder.Services.AddSingleton(_calls)));
    });

    private sealed class Work(IKeyValueStore store, ConcurrentQueue<CancellationToken> calls)
        : LeaderBackgroundService(store), IScheduledJob, IQueueHandler<int>
    {
        protected override string ElectionName => "elections/work";

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => CallDriverAsync(cancellationToken);

        // The second delivery completes, because a shutdown waits for handlers.
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) =>
            CallDriverAsync(cancellationToken) is var call && calls.Count == 1 ? call : Task.CompletedTask;

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => CallDriverAsync(stoppingToken);

        private async Task CallDriverAsync(CancellationToken token)
        {
            calls.Enqueue(token);
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new Grpc.Core.RpcException(Grpc.Core.Status.DefaultCancelled);
        }
    }
}
