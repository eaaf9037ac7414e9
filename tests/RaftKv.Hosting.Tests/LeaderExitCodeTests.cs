using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Nodes;

namespace RaftKv.Hosting.Tests;

/// <summary>The exit code after leader work has thrown. The tests run alone, because the process has only one exit code.</summary>
[Collection(nameof(LeaderExitCodeTests))]
[CollectionDefinition(nameof(LeaderExitCodeTests), DisableParallelization = true)]
public sealed class LeaderExitCodeTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly int _originalExitCode = Environment.ExitCode;
    private readonly TaskCompletionSource _running = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _work = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public LeaderExitCodeTests() => Environment.ExitCode = 0;

    public void Dispose()
    {
        Environment.ExitCode = _originalExitCode;
        _folder.Dispose();
    }

    [Theory]
    [InlineData(true, false, 0, 1)]
    [InlineData(true, true, 0, 1)]
    [InlineData(true, false, 7, 7)]
    [InlineData(false, false, 0, 1)]
    [InlineData(false, true, 0, 1)]
    public async Task Leader_work_that_stops_the_host_leaves_a_nonzero_exit_code(bool isNode, bool isTimeout, int before, int after)
    {
        Environment.ExitCode = before;
        await using TestHost host = await StartAsync(isNode, BackgroundServiceExceptionBehavior.StopHost);

        _work.SetException(isTimeout ? new TaskCanceledException("HttpClient timed out.") : new HttpRequestException("The service is down."));

        await Until.True(() => GetLifetime(host).ApplicationStopping.IsCancellationRequested, "the application stops");
        Assert.Equal(after, Environment.ExitCode);
    }

    [Theory]
    [InlineData(true, BackgroundServiceExceptionBehavior.Ignore)]
    [InlineData(true, BackgroundServiceExceptionBehavior.StopHost)]
    [InlineData(false, BackgroundServiceExceptionBehavior.Ignore)]
    [InlineData(false, BackgroundServiceExceptionBehavior.StopHost)]
    public async Task A_failure_that_is_ignored_or_follows_the_shutdown_keeps_the_exit_code(bool isNode, BackgroundServiceExceptionBehavior behavior)
    {
        await using (TestHost host = await StartAsync(isNode, behavior))
        {
            if (behavior == BackgroundServiceExceptionBehavior.StopHost)
                GetLifetime(host).StopApplication();
            int warnings = host.Log.Warnings.Count;
            _work.SetException(new HttpRequestException("The service is down."));
            await Until.True(() => host.Log.Warnings.Count > warnings, "the failure is logged");
        }

        Assert.Equal(0, Environment.ExitCode);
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
