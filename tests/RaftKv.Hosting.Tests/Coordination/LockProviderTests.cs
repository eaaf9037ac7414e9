using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>What DistributedLock's interfaces promise, as their documentation says it.</summary>
public sealed class LockProviderTests
{
    [Theory]
    [InlineData("job")]
    [InlineData("with/slashes and spaces, ünd Umlaute")]
    [InlineData("", Traits = ["Category", "Long"])]
    public async Task A_lock_with_any_name_has_only_one_holder(string name)
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IDistributedLockProvider locks = host.Services.GetRequiredService<IDistributedLockProvider>();
        Assert.Equal(name, locks.CreateLock(name).Name);

        await using (IDistributedSynchronizationHandle held = await locks.AcquireLockAsync(name))
        {
            Assert.Null(await locks.TryAcquireLockAsync(name));
            Assert.Null(locks.TryAcquireLock(name));
            await Assert.ThrowsAsync<TimeoutException>(async () => await locks.AcquireLockAsync(name, TimeSpan.FromMilliseconds(1)));
            await using IDistributedSynchronizationHandle? other = await locks.TryAcquireLockAsync(name + "/other");
            Assert.NotNull(other);
            Assert.False(held.HandleLostToken.IsCancellationRequested);
        }

        using IDistributedSynchronizationHandle next = locks.AcquireLock(name, TimeSpan.FromMinutes(1));
        Assert.NotNull(next);
    }

    [Fact]
    public async Task A_lock_wait_ends_when_the_lock_is_released_or_the_wait_is_cancelled()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IDistributedLock job = host.Services.GetRequiredService<IDistributedLockProvider>().CreateLock("job");
        IDistributedSynchronizationHandle held = await job.AcquireAsync();
        using CancellationTokenSource impatient = new();
        Task<IDistributedSynchronizationHandle> gaveUp = job.AcquireAsync(cancellationToken: impatient.Token).AsTask();
        Task<IDistributedSynchronizationHandle> waiting = job.AcquireAsync().AsTask();

        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => gaveUp);
        Assert.False(waiting.IsCompleted);
        await held.DisposeAsync();
        await held.DisposeAsync();

        await (await waiting).DisposeAsync();
        Assert.False(held.HandleLostToken.IsCancellationRequested);
    }

    [Fact]
    public async Task A_lost_lock_cancels_HandleLostToken()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IDistributedLockProvider locks = host.Services.GetRequiredService<IDistributedLockProvider>();
        await using IDistributedSynchronizationHandle held = await locks.AcquireLockAsync("job");

        foreach (long lease in await host.Store.Leases.ListAsync())
            await host.Store.Leases.RevokeAsync(lease);

        await Until.True(() => held.HandleLostToken.IsCancellationRequested, "the handle is told");
    }

    [Fact]
    public async Task Read_locks_are_shared_and_a_write_lock_is_exclusive()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IDistributedReaderWriterLock table =
            host.Services.GetRequiredService<IDistributedReaderWriterLockProvider>().CreateReaderWriterLock("table");

        IDistributedSynchronizationHandle first = await table.AcquireReadLockAsync();
        IDistributedSynchronizationHandle? second = table.TryAcquireReadLock();
        Assert.NotNull(second);
        Assert.Null(await table.TryAcquireWriteLockAsync());
        await first.DisposeAsync();
        await second.DisposeAsync();

        await using IDistributedSynchronizationHandle writer = await table.AcquireWriteLockAsync(TimeSpan.FromMinutes(1));
        Assert.Null(await table.TryAcquireReadLockAsync());
    }

    [Fact]
    public async Task A_semaphore_admits_at_most_MaxCount_holders()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IDistributedSemaphore downloads = host.Services.GetRequiredService<IDistributedSemaphoreProvider>().CreateSemaphore("downloads", 2);

        IDistributedSynchronizationHandle first = await downloads.AcquireAsync();
        await using IDistributedSynchronizationHandle? second = await downloads.TryAcquireAsync();
        Assert.NotNull(second);
        Assert.Null(await downloads.TryAcquireAsync());
        await first.DisposeAsync();

        await using IDistributedSynchronizationHandle third = await downloads.AcquireAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(2, downloads.MaxCount);
    }

    [Fact]
    public async Task A_garbage_collected_handle_releases_its_lock_and_a_referenced_handle_keeps_it()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IDistributedLockProvider locks = host.Services.GetRequiredService<IDistributedLockProvider>();
        IDistributedSemaphore one = host.Services.GetRequiredService<IDistributedSemaphoreProvider>().CreateSemaphore("one", 1);
        await using IDistributedSynchronizationHandle kept = await locks.AcquireLockAsync("kept");
        CancellationToken lost = await Task.Run(() => locks.AcquireLock("dropped").HandleLostToken);
        await Task.Run(() => one.Acquire().HandleLostToken);

        await Until.True(
            async () =>
            {
                GC.Collect();
                await using IDistributedSynchronizationHandle? again = await locks.TryAcquireLockAsync("dropped");
                await using IDistributedSynchronizationHandle? permit = await one.TryAcquireAsync();
                return again is not null && permit is not null && lost.IsCancellationRequested;
            },
            "the lock and the semaphore are free");

        Assert.Null(await locks.TryAcquireLockAsync("kept"));
    }

    [Fact]
    public async Task TryAcquire_throws_instead_of_returning_null_when_no_server_is_reachable()
    {
        ServiceCollection services = new();
        services.AddRaftKvClient(static options =>
            (options.EndPoints, options.RequestTimeout) = ($"http://{FreePorts.Pick(1)[0]}", TimeSpan.FromMilliseconds(100)));
        new RaftKvBuilder(services).AddDistributedLocks();
        await using ServiceProvider provider = services.BuildServiceProvider();
        IDistributedLock job = provider.GetRequiredService<IDistributedLockProvider>().CreateLock("job");
        IDistributedSemaphore downloads = provider.GetRequiredService<IDistributedSemaphoreProvider>().CreateSemaphore("downloads", 2);

        await Assert.ThrowsAsync<RaftKvException>(async () => await job.TryAcquireAsync());
        await Assert.ThrowsAsync<RaftKvException>(async () => await job.TryAcquireAsync(TimeSpan.FromMinutes(1)));
        await Assert.ThrowsAsync<RaftKvException>(async () => await job.AcquireAsync());
        await Assert.ThrowsAsync<RaftKvException>(async () => await downloads.TryAcquireAsync());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await job.TryAcquireAsync(TimeSpan.FromSeconds(-2)));
    }

    private static Task<TestHost> StartAsync(TemporaryFolder folder) => TestHost.StartAsync(folder, static builder =>
    {
        TestHost.FreezeLeases(builder);
        builder.AddRaftKv().AddDistributedLocks();
    });
}
