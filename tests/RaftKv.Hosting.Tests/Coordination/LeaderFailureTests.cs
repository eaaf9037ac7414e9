using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Nodes;

namespace RaftKv.Hosting.Tests;

/// <summary>An exception of leader work must not stop the application, because the next leader would fail too, and the cluster with it.</summary>
public sealed class LeaderFailureTests : IDisposable
{
    private const int ServiceFailed = 359;
    private const int JobFailed = 424;

    private readonly TemporaryFolder _folder = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Channel<TaskCompletionSource> _calls = Channel.CreateUnbounded<TaskCompletionSource>();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public async Task Leader_work_that_throws_is_logged_and_retried_and_its_replica_is_degraded_until_it_recovers(bool isNode, bool isTimeout)
    {
        await using TestHost host = await StartAsync(isNode);
        string check = isNode ? "raftnode-ready" : "raftkv-leader-services";

        for (int failures = 1; failures <= 3; failures++)
        {
            (await NextCallAsync()).SetException(isTimeout ? new TaskCanceledException("No partner.") : new HttpRequestException("No partner."));
            await Until.True(() => ListFailures().Length == failures || IsStopping(host), "the failure is logged");
            Assert.False(IsStopping(host));
            await UntilHealthAsync(host, check, HealthStatus.Degraded, "No partner.");
        }
        await NextCallAsync();
        await UntilHealthAsync(host, check, HealthStatus.Healthy, isNode ? "leads" : "No leader service");

        Assert.Equal(["1 s", "2 s", "4 s"], ListFailures().Select(static line => line.Split("again in ")[1]));
        Assert.Null(await Record.ExceptionAsync(() => host.Host.StopAsync()));

        string[] ListFailures() =>
            [.. host.Log.Warnings.Where(static line => line.EventId is ServiceFailed or JobFailed).Select(static line => line.Text)];
    }

    [Fact]
    public async Task A_leader_service_that_throws_resigns_before_its_delay_and_recovers_as_a_standby()
    {
        await using TestHost host = await StartAsync(isNode: false);
        TaskCompletionSource call = await NextCallAsync();
        await using IAsyncEnumerator<Leadership> other = host.Store.Elections
            .LeadAsync(Service.Election, "other"u8.ToArray(), new HoldOptions { TimeToLive = TimeSpan.FromDays(1) }).GetAsyncEnumerator();

        call.SetException(new HttpRequestException("No partner."));

        // The clock stands still, so the delay cannot have passed.
        Assert.True(await other.MoveNextAsync().AsTask().WaitAsync(Until.WaitLimit, TimeProvider.System));
        await Until.True(() => host.Log.Warnings.Any(static line => line.EventId == ServiceFailed), "the failure is logged");
        await UntilHealthAsync(host, "raftkv-leader-services", HealthStatus.Degraded, "The leader service Service is failing");
        await UntilHealthAsync(host, "raftkv-leader-services", HealthStatus.Healthy, "No leader service");
        Assert.Equal(0, _calls.Reader.Count);
    }

    [Fact]
    public async Task A_failing_leader_service_degrades_the_readiness_check_of_its_member()
    {
        await using TestHost host = await TestHost.StartAsync(_folder, static builder => builder.Services
            .AddHostedService(static services =>
                new Service(services.GetRequiredService<IKeyValueStore>(), static _ => throw new HttpRequestException("No partner.")))
            .AddHealthChecks().AddRaftKv());

        await UntilHealthAsync(host, "raftkv-ready", HealthStatus.Degraded, "No partner.");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_failure_during_shutdown_is_only_logged(bool isNode)
    {
        await using TestHost host = await StartAsync(isNode, honorsToken: false);
        TaskCompletionSource call = await NextCallAsync();
        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();

        call.SetException(new HttpRequestException("No partner."));

        await Until.True(() => host.Log.Warnings.Any(line => line.EventId == (isNode ? 423 : ServiceFailed)), "the failure is logged");
        Assert.Null(await Record.ExceptionAsync(() => host.Host.StopAsync()));
    }

    private static bool IsStopping(TestHost host) =>
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested;

    private Task UntilHealthAsync(TestHost host, string check, HealthStatus status, string text) => Until.True(
        async () =>
        {
            if (status == HealthStatus.Healthy)
                _time.Advance(TimeSpan.FromSeconds(2));
            HealthReport report = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(entry => entry.Name == check);
            return report.Status == status && report.Entries[check].Description!.Contains(text, StringComparison.Ordinal);
        },
        $"{check} is {status}");

    private async Task<TaskCompletionSource> NextCallAsync()
    {
        await Until.True(
            () =>
            {
                if (_calls.Reader.Count == 0)
                    _time.Advance(TimeSpan.FromMilliseconds(500));
                return _calls.Reader.Count > 0;
            },
            "the work runs");
        return await _calls.Reader.ReadAsync();
    }

    private async Task<TestHost> StartAsync(bool isNode, bool honorsToken = true)
    {
        TestHost host = TestHost.Build(_folder, new() { ["RaftKv:InMemory"] = "true", ["RaftNode:InMemory"] = "true" }, builder =>
        {
            if (isNode)
            {
                builder.AddRaftNode(static (_, _) => new Tally(), options => options.TimeProvider = _time)
                    .AddLeaderJob((_, _, token) => WorkAsync(token));
                return;
            }
            TestHost.FreezeLeases(builder);
            builder.AddRaftKv(static options => options.RequestTimeout = Until.WaitLimit);
            builder.Services.AddSingleton<IKeyValueStore>(services => new ClientWithClock(
                services.GetRequiredService<KeyValueStore>(), _time, services.GetRequiredService<ILogger<Service>>()));
            builder.Services.AddHostedService(services => new Service(services.GetRequiredService<IKeyValueStore>(), WorkAsync))
                .AddHealthChecks().AddRaftKvLeaderServices();
        });
        await host.Host.StartAsync();
        return host;

        Task WorkAsync(CancellationToken token)
        {
            TaskCompletionSource call = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _calls.Writer.TryWrite(call);
            return honorsToken ? call.Task.WaitAsync(token) : call.Task;
        }
    }

    // A single member always uses the system clock.
    private sealed class ClientWithClock(IKeyValueStore store, TimeProvider clock, ILogger logger) : Interposed(store), IStoreContextSource
    {
        public StoreContext Context => field ??= new FakeClientContext(this, clock, logger);
    }

    private sealed class Service(IKeyValueStore store, Func<CancellationToken, Task> work) : LeaderBackgroundService(store)
    {
        public const string Election = "services/failing";

        protected override string ElectionName => Election;

        protected override TimeSpan TimeToLive => TimeSpan.FromDays(1);

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => work(stoppingToken);
    }
}
