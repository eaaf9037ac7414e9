using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Nodes;

namespace RaftKv.Hosting.Tests;

/// <summary>An exception of leader work must reach the host, because that gives the process its nonzero exit code.</summary>
public sealed class LeaderFailureTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly TaskCompletionSource _running = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _work = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public async Task The_host_stops_and_rethrows_the_exception_of_leader_work(bool isNode, bool isTimeout)
    {
        TestHost host = await StartAsync(isNode, BackgroundServiceExceptionBehavior.StopHost);
        await using IAsyncDisposable application = (IAsyncDisposable)host.Host;
        Exception failure = isTimeout ? new TaskCanceledException("HttpClient timed out.") : new HttpRequestException("The service is down.");

        _work.SetException(failure);

        await Until.True(() => GetLifetime(host).ApplicationStopping.IsCancellationRequested, "the application stops");
        Assert.Same(failure, await Record.ExceptionAsync(() => host.Host.StopAsync()));
    }

    [Theory]
    [InlineData(true, BackgroundServiceExceptionBehavior.Ignore)]
    [InlineData(true, BackgroundServiceExceptionBehavior.StopHost)]
    [InlineData(false, BackgroundServiceExceptionBehavior.Ignore)]
    public async Task An_ignored_failure_or_that_of_a_job_during_shutdown_is_only_logged(bool isNode, BackgroundServiceExceptionBehavior behavior)
    {
        await using TestHost host = await StartAsync(isNode, behavior);
        if (behavior == BackgroundServiceExceptionBehavior.StopHost)
            GetLifetime(host).StopApplication();
        int warnings = host.Log.Warnings.Count;

        _work.SetException(new HttpRequestException("The service is down."));

        await Until.True(() => host.Log.Warnings.Count > warnings, "the failure is logged");
        Assert.Null(await Record.ExceptionAsync(() => host.Host.StopAsync()));
    }

    private static IHostApplicationLifetime GetLifetime(TestHost host) => host.Services.GetRequiredService<IHostApplicationLifetime>();

    private async Task<TestHost> StartAsync(bool isNode, BackgroundServiceExceptionBehavior behavior)
    {
        TestHost host = TestHost.Build(_folder, new() { ["RaftKv:InMemory"] = "true", ["RaftNode:InMemory"] = "true" }, builder =>
        {
            builder.Services.Configure<HostOptions>(options => options.BackgroundServiceExceptionBehavior = behavior);
            if (isNode)
            {
                builder.AddRaftNode(static (_, _) => new Tally()).AddLeaderJob((_, _, _) => WorkAsync());
                return;
            }
            TestHost.FreezeLeases(builder);
            builder.Services.AddHostedService(services => new Service(services.GetRequiredService<IKeyValueStore>(), WorkAsync));
        });
        await host.Host.StartAsync();
        await _running.Task.WaitAsync(Until.WaitLimit, TimeProvider.System);
        return host;
    }

    private Task WorkAsync()
    {
        _running.TrySetResult();
        return _work.Task;
    }

    private sealed class Service(IKeyValueStore store, Func<Task> work) : LeaderBackgroundService(store)
    {
        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => work();
    }
}
