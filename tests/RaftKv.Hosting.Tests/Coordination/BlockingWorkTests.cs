using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Nodes;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/partitions.md, "Methods that block".</summary>
public sealed class BlockingWorkTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly ConcurrentQueue<(Thread Thread, bool IsInPool)> _starts = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("partitions", 64, true)]
    [InlineData("partitions", 8, false)]
    [InlineData("partitions without a host", 64, true)]
    [InlineData("leader service", 1, true)]
    [InlineData("leader job", 1, true)]
    public async Task A_method_starts_outside_the_thread_pool_and_keeps_its_thread_only_until_it_awaits(string kind, int count, bool blocks)
    {
        using CancellationTokenSource stop = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync(new FakeTimeProvider());
        await using TestHost host = TestHost.Build(_folder, TallyHosts.Settings(("InMemory", "true")), builder =>
        {
            builder.Services.AddSingleton<IKeyValueStore>(store).AddSingleton<Func<CancellationToken, Task>>(WorkAsync);
            if (kind == "partitions")
                new RaftKvBuilder(builder.Services).AddPartitions<Work>("blocking", count);
            else if (kind == "leader service")
                builder.Services.AddHostedService<Work>();
            else if (kind == "leader job")
                builder.AddRaftNode(static (_, _) => new Tally()).AddLeaderJob((_, _, token) => WorkAsync(token));
        });
        await host.Host.StartAsync();
        Task running = kind == "partitions without a host"
            ? store.Partitions.RunAsync("blocking", count, (_, token) => WorkAsync(token), stopping: stop.Token)
            : Task.CompletedTask;

        await Until.True(() => _starts.Count == count, "all methods have started");

        Assert.DoesNotContain(_starts, static start => start.IsInPool);
        await Until.True(() => _starts.All(start => start.Thread.IsAlive == blocks), "only the methods that block have threads");
        await stop.CancelAsync();
        await running;

        Task WorkAsync(CancellationToken token)
        {
            _starts.Enqueue((Thread.CurrentThread, Thread.CurrentThread.IsThreadPoolThread));
            // Blocking a pool thread would also fail the tests that run beside this one.
            if (blocks && !Thread.CurrentThread.IsThreadPoolThread)
                token.WaitHandle.WaitOne();
            return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token);
        }
    }

    private sealed class Work(IKeyValueStore store, Func<CancellationToken, Task> work) : LeaderBackgroundService(store), IPartitionWorker
    {
        public Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken) => work(cancellationToken);

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => work(stoppingToken);
    }
}
