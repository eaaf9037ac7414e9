using System.Collections.Concurrent;
using System.Diagnostics;
using Medallion.Threading;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;

namespace RaftKv.Released.Behavior;

internal static class IntegrationScenarios
{
    public static async Task CacheAndLocksAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await using TestApplication application = await TestApplication.StartAsync(
            test.Store, builder => builder.AddDistributedCache().AddDistributedLocks().Services.AddSingleton<TimeProvider>(test.Clock));

        IDistributedLockProvider locks = application.Services.GetRequiredService<IDistributedLockProvider>();
        await using (await locks.AcquireLockAsync("lock"))
        {
            await see.CallAsync("try a held lock", () => locks.TryAcquireLockAsync("lock"));
            await see.CallAsync("acquire a held lock", () => locks.AcquireLockAsync("lock", TimeSpan.Zero));
        }

        IDistributedCache cache = application.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("forever", "1");
        await cache.SetStringAsync("removed", "2");
        await cache.SetStringAsync("absolute", "3", new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.FromMinutes(10) });
        await cache.SetStringAsync("sliding", "4", new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(10) });
        await cache.RemoveAsync("removed");
        await see.CallAsync("refresh a missing entry", async () => await cache.RefreshAsync("removed"));
        await see.CallAsync("expiry in the past", async () =>
            await cache.SetStringAsync("x", "5", new DistributedCacheEntryOptions { AbsoluteExpiration = DateTimeOffset.UnixEpoch }));
        await see.CallAsync("null key", async () => await cache.GetAsync(null!));
        foreach (int minutes in (int[])[8, 7, 30])
        {
            test.Clock.Advance(TimeSpan.FromMinutes(minutes));
            List<string?> values = [];
            foreach (string key in (string[])["forever", "removed", "absolute", "sliding"])
                values.Add(await cache.GetStringAsync(key));
            see.Note($"cache after {test.Clock.GetUtcNow() - TestStore.Epoch}", values);
        }
    }

    /// <summary>Also shows that tracing is on in the traced runs, and off in the others.</summary>
    public static async Task SpansAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await test.Store.PutAsync("warm", "up");
        Activity? caller = Activity.Current;
        ConcurrentQueue<string> spans = new();
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => caller is not null && source.Name.StartsWith("RaftKv", StringComparison.Ordinal),
            ActivityStarted = span =>
            {
                if (span.TraceId == caller?.TraceId)
                    spans.Enqueue($"{span.OperationName} ({span.Kind})");
            },
        };
        ActivitySource.AddActivityListener(listener);
        await test.Store.PutAsync("a", "1");
        see.Note("put", spans);
        see.Note("the caller's span stays current", Activity.Current == caller);
    }
}
