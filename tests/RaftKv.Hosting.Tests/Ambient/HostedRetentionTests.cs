using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Queues;

namespace RaftKv.Hosting.Tests.Ambient;

/// <summary>What one run of hosted work has used can be collected while the application runs.</summary>
public sealed class HostedRetentionTests
{
    private static readonly AsyncLocal<IServiceProvider> CurrentScope = new();

    [Long]
    [Theory]
    [InlineData("queue handler")]
    [InlineData("job")]
    [InlineData("leader job")]
    public async Task The_decorator_and_the_scope_of_a_finished_run_are_collected(string kind)
    {
        using TemporaryFolder folder = new();
        TaskCompletionSource<(WeakReference, WeakReference)> firstRun = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using TestHost host = await HostedCallbacks.StartAsync(folder, kind, async services =>
        {
            CurrentScope.Value = services;
            IKeyValueStore store = TenantRouter.Around(services.GetRequiredService<IKeyValueStore>());
            await store.Counters.AddAsync("count");
            await using LockHandle held = await store.Locks.AcquireAsync("lock", new LockOptions { WaitTimeout = Until.WaitLimit });
            firstRun.TrySetResult((new WeakReference(store), new WeakReference(services)));
        });

        await QueueReplicas.EnqueueAsync(host.Store, [0]);

        (WeakReference decorator, WeakReference scope) = await firstRun.Task.WaitAsync(Until.WaitLimit, TimeProvider.System);
        await Garbage.UntilCollectedAsync(decorator, "the decorator");
        await Garbage.UntilCollectedAsync(scope, "the scope");
    }
}
