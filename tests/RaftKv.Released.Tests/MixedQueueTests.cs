using System.Collections.Concurrent;
using System.Net;
using System.Text;
using RaftKv.Coordination;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using static RaftKv.Released.Tests.QueueReplica;

namespace RaftKv.Released.Tests;

/// <summary>A member with a release's libraries and a member with today's share a queue.</summary>
public sealed class MixedQueueTests
{
    private static readonly TakeOptions Twice = new() { WaitTimeout = TimeSpan.Zero, AttemptsMax = 2 };

    [Fact, External, Slow]
    public Task Consumers_of_both_releases_share_items_and_respect_claims_delays_and_dead_letters() =>
        RunAsync(async (store, old) =>
        {
            await old("old");
            await store.Queues.EnqueueAsync(Name, "delayed"u8.ToArray(), TimeSpan.FromHours(1));
            await store.Queues.EnqueueAsync(Name, "new"u8.ToArray());
            Assert.NotNull((await store.Queues.GetStatusAsync(Name)).OldestAge);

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

    [Fact, External, Slow]
    public Task Racing_consumers_of_both_releases_complete_each_item_once_and_none_early() => RunAsync(async (store, old) =>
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

    [Fact, External, Slow]
    public Task Consumers_of_both_releases_take_the_items_of_a_group_in_order_and_one_at_a_time() => RunAsync(async (store, old) =>
    {
        for (int number = 0; number < 6; number++)
            await store.Queues.EnqueueAsync(Name, Encoding.UTF8.GetBytes($"{number}"), "group");

        for (int number = 0; number < 6; number += 2)
        {
            Assert.Equal($"{number}", await old("take"));
            Assert.Null(await store.Queues.TakeAsync(Name, Twice));
            await old("complete");
            QueueItem item = (await store.Queues.TakeAsync(Name, Twice))!;
            Assert.Equal(($"{number + 1}", null), (item.ValueText, await old("take")));
            await item.CompleteAsync();
        }
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix($"{Name}/")));
    });

    private static async Task RunAsync(Func<KeyValueStore, Func<string, Task<string?>>, Task> test)
    {
        LibraryContext libraries = MixedObjectTests.LastRelease();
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
