using System.Collections.Concurrent;
using System.Net;
using System.Text;
using RaftKv.Coordination;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;
using static RaftKv.Released.Tests.QueueReplica;

namespace RaftKv.Released.Tests;

/// <summary>A member with a release's libraries and a member with today's share a queue.</summary>
public sealed class MixedQueueTests
{
    private static readonly TakeOptions Twice = new() { WaitTimeout = TimeSpan.Zero, AttemptsMax = 2 };

    [Theory, External]
    [InlineData("dc9170f0", false)]
    [InlineData("d5c63cea", true)]
    [InlineData("c45f9e60", true)]
    [InlineData(null, true)]
    public Task Consumers_of_both_releases_share_items_and_respect_claims_delays_and_dead_letters(string? commit, bool recordsAges) =>
        RunAsync(commit, async (store, old) =>
        {
            await old("old");
            await store.Queues.EnqueueAsync(Name, "delayed"u8.ToArray(), TimeSpan.FromHours(1));
            await store.Queues.EnqueueAsync(Name, "new"u8.ToArray());
            Assert.Equal(recordsAges, (await store.Queues.GetStatusAsync(Name)).OldestAge is not null);

            // Each holds the item that the other has enqueued.
            QueueItem item = (await store.Queues.TakeAsync(Name, Twice))!;
            Assert.Equal(("old", "new"), (item.ValueText, await old("take")));
            Assert.Null(await store.Queues.TakeAsync(Name, Twice));
            await item.AbandonAsync();
            await (await store.Queues.TakeAsync(Name, Twice))!.AbandonAsync();
            await old("release");
            await (await store.Queues.TakeAsync(Name))!.AbandonAsync(reason: "leaves an attempt record");
            await CompleteAsync(old, "new");
            Assert.Null(await old("take"));

            await store.Queues.RequeueDeadLetterAsync(Name, (await store.Queues.ListDeadLettersAsync(Name).SingleAsync()).Id);
            await CompleteAsync(old, "old");
            // Deleting the key of the delay has the same effect as its expiry.
            await store.DeleteAsync(Assert.Single((await store.RangeAsync(KeyRange.Prefix($"{Name}/taken/"))).Items).KeyText);
            await CompleteAsync(old, "delayed");
            Assert.Null(await store.Queues.TakeAsync(Name, Twice));
            Assert.Equal(0, await store.CountAsync(KeyRange.Prefix($"{Name}/")));
        });

    // Release d5c63cea claims one item at a time, and later releases claim batches.
    [Theory, External]
    [InlineData("d5c63cea")]
    [InlineData(null)]
    public Task Racing_consumers_of_both_releases_complete_each_item_once_and_none_early(string? commit) => RunAsync(commit, async (store, old) =>
    {
        TakeOptions noWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromHours(1) };
        string[] values = [.. Enumerable.Range(0, 100).Select(static i => $"{i:d2}")];
        await store.Queues.ScheduleAsync(Name, "early"u8.ToArray(), TimeProvider.System.GetUtcNow().AddHours(1));
        await Task.WhenAll(
            values.Select((value, i) => i % 2 == 0 ? old(value) : store.Queues.EnqueueAsync(Name, Encoding.UTF8.GetBytes(value)).AsTask()));
        ConcurrentBag<string> completed = [];

        await Task.WhenAll(DrainOldAsync(), DrainAsync(), DrainAsync());

        Assert.Equal(values, completed.Order(StringComparer.Ordinal));

        async Task DrainOldAsync()
        {
            for (; await old("take") is { } value; await old("complete"))
                completed.Add(value);
        }

        async Task DrainAsync()
        {
            for (; await store.Queues.TakeAsync(Name, noWait) is { } item; await item.CompleteAsync())
                completed.Add(item.ValueText);
        }
    });

    // No consumer of this build runs, as after a rollback.
    [Fact, External]
    public Task A_consumer_of_0_3_alone_delivers_scheduled_items_and_follows_all_but_the_pause() => RunAsync("d5c63cea", async (store, old) =>
    {
        DateTimeOffset due = TimeProvider.System.GetUtcNow().AddSeconds(1);
        string dated = await store.Queues.ScheduleAsync(Name, "dated"u8.ToArray(), due);
        Assert.Equal("dated", await old("wait"));
        Assert.True(TimeProvider.System.GetUtcNow() >= due);
        Assert.Equal(dated, Assert.Single((await store.Queues.ListItemsAsync(Name, QueueItemState.Running)).Items).Id);
        Assert.False(await store.Queues.PauseAsync(Name));

        Assert.True(await store.Queues.RetryNowAsync(Name, dated));
        Assert.Equal(nameof(RaftKvException), (await Record.ExceptionAsync(() => old("complete")))?.GetType().Name);
        await CompleteAsync(old, "dated");
        Assert.True(await store.Queues.CancelAsync(Name, await store.Queues.ScheduleAsync(Name, "canceled"u8.ToArray())));
        Assert.True(await store.Queues.RetryNowAsync(Name, await store.Queues.ScheduleAsync(Name, "retried"u8.ToArray(), due.AddDays(1))));
        await CompleteAsync(old, "retried");

        await store.Queues.ResumeAsync(Name);
        Assert.Null(await store.Queues.TakeAsync(Name, Twice));
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix($"{Name}/")));
    });

    private static async Task RunAsync(string? commit, Func<KeyValueStore, Func<string, Task<string?>>, Task> test)
    {
        LibraryContext libraries = MixedObjectTests.Release(commit);
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(2)];
        Task<Func<string, Task<string?>>> starting =
            libraries.Call<Task<Func<string, Task<string?>>>>(typeof(QueueReplica), nameof(StartAsync), folder.Path, 0, addresses);
        await using KeyValueStore store = await OpenAsync(folder.Path, 1, addresses);
        Func<string, Task<string?>> old = await starting;
        try
        {
            await test(store, old);
        }
        finally
        {
            await old("stop");
        }
    }

    private static async Task CompleteAsync(Func<string, Task<string?>> consumer, string expected)
    {
        Assert.Equal(expected, await consumer("take"));
        await consumer("complete");
    }
}
