using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>What callers do next runs in the process's pool, never on a thread of the library, which they would hold up.</summary>
public sealed class CallersThreadTests
{
    [Fact]
    public async Task The_body_of_an_await_foreach_runs_on_the_thread_pool()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await store.PutAsync("k", "v");
        for (int i = 0; i < 20; i++)
        {
            Assert.Null(await ThreadOfBodyAsync(store.EnumerateAsync(KeyRange.All)));
            Task<string?> watching = ThreadOfBodyAsync(store.WatchAsync(KeyRange.All));
            await store.PutAsync("k", "v");
            Assert.Null(await watching);
            Assert.Null(await ThreadOfBodyAsync(store.Elections.LeadAsync("election", default)));
            await using LockHandle held = await store.Locks.AcquireAsync("election", LockTests.TenMinutes);
            Assert.Null(await ThreadOfBodyAsync(store.Elections.ObserveAsync("election")));
            Assert.Null(await ThreadOfBodyAsync(store.Services.ObserveAsync("election")));
        }
    }

    [Fact]
    public async Task Later_iterations_of_an_await_foreach_also_run_on_the_thread_pool()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        Task<string?>[] watching =
        [
            ThreadOfBodyAsync(store.WatchAsync(KeyRange.All), rounds: 20),
            ThreadOfBodyAsync(store.Elections.ObserveAsync("election"), rounds: 3),
            ThreadOfBodyAsync(store.Services.ObserveAsync("election"), rounds: 3),
        ];
        int turns = 0;
        await foreach (Leadership _ in store.Elections.LeadAsync("election", default).ConfigureAwait(false))
        {
            Assert.True(Thread.CurrentThread.IsThreadPoolThread, Thread.CurrentThread.Name);
            if (++turns >= 20 && watching.All(watch => watch.IsCompleted))
                break;
        }
        Assert.All(await Task.WhenAll(watching), Assert.Null);
    }

    // Null for threads of the pool.
    private static async Task<string?> ThreadOfBodyAsync<T>(IAsyncEnumerable<T> loop, int rounds = 1)
    {
        await foreach (T _ in loop.ConfigureAwait(false))
        {
            if (!Thread.CurrentThread.IsThreadPoolThread)
                return $"'{Thread.CurrentThread.Name}'";
            if (--rounds == 0)
                return null;
        }
        return "none";
    }
}
