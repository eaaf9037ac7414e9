using System.Net;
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
    [InlineData(null, true)]
    public async Task Consumers_of_both_releases_share_items_and_respect_claims_delays_and_dead_letters(string? commit, bool recordsAges)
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
            await (await store.Queues.TakeAsync(Name, Twice))!.AbandonAsync(reason: "leaves an attempt record");
            await CompleteAsync(old, "new");
            Assert.Null(await old("take"));

            await store.Queues.RequeueDeadLetterAsync(Name, (await store.Queues.ListDeadLettersAsync(Name).SingleAsync()).Id);
            await CompleteAsync(old, "old");
            await store.Leases.RevokeAsync(Assert.Single((await store.RangeAsync(KeyRange.Prefix($"{Name}/taken/"))).Items).Lease);
            await CompleteAsync(old, "delayed");
            Assert.Null(await store.Queues.TakeAsync(Name, Twice));
            Assert.Equal(0, await store.CountAsync(KeyRange.Prefix($"{Name}/")));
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
