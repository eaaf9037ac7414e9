using Medallion.Threading;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.Tests;

/// <summary>Calls that block, where nothing else runs meanwhile.</summary>
public sealed class BlockingCallTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Long"])]
    public async Task Blocking_calls_return_on_blazors_dispatcher_and_on_an_exclusive_scheduler(bool isDispatcher)
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, static builder =>
        {
            TestHost.FreezeLeases(builder);
            builder.AddRaftKv().AddDistributedLocks().AddDistributedCache();
            builder.Services.AddDataProtection().PersistKeysToRaftKv();
        });
        TaskFactory exclusive = new(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);

        Task calls = isDispatcher ? Dispatcher.CreateDefault().InvokeAsync(() => Call(host.Services)) : exclusive.StartNew(() => Call(host.Services));

        await calls.WaitAsync(Until.WaitLimit);
    }

    private static void Call(IServiceProvider services)
    {
        IDistributedLock job = services.GetRequiredService<IDistributedLockProvider>().CreateLock("job");
        using (job.Acquire())
            Assert.Null(job.TryAcquire(TimeSpan.FromMilliseconds(50)));
        job.Acquire().Dispose();
        services.GetRequiredService<IDistributedSemaphoreProvider>().AcquireSemaphore("downloads", 2).Dispose();
        services.GetRequiredService<IDistributedReaderWriterLockProvider>().AcquireReadLock("table").Dispose();

        IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
        cache.SetString("absolute", "a", new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) });
        cache.SetString("sliding", "s", new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(1) });
        cache.Refresh("sliding");
        Assert.Equal("as", cache.GetString("absolute") + cache.GetString("sliding"));
        cache.Remove("sliding");

        IDataProtector cookies = services.GetDataProtector("cookies");
        Assert.Equal("hello", cookies.Unprotect(cookies.Protect("hello")));
    }
}
