using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Etcd;
using RaftKv.Hosting;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Queues in a store that is full, or that allows only small transactions.</summary>
[Long]
public sealed class QueueLimitTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Items_of_a_blocked_group_can_be_deleted_from_a_full_store(bool isRemote) => RunOnFullStoreAsync(isRemote, async (queue, ids) =>
    {
        (IKeyValueStore store, string name) = queue;

        Assert.True(await store.Queues.CancelAsync(name, ids[1]));
        await store.TransactAsync(Transaction.Always(store.Queues.PrepareCancel(name, ids[2])));
        await store.TransactAsync(async transaction => Assert.True(await store.Queues.CancelAsync(transaction, name, ids[3])));
        Assert.True(await store.Queues.DeleteDeadLetterAsync(name, ids[0]));
        foreach (string id in ids[4..])
            Assert.True(await store.Queues.CancelAsync(name, id));

        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix($"{name}/group-values/")));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_group_can_be_purged_from_a_full_store(bool isRemote) => RunOnFullStoreAsync(isRemote, async (queue, ids) =>
    {
        Assert.Equal(ids.Count, await queue.Store.Queues.PurgeGroupAsync(queue.Name, "a"));

        Assert.Equal(0, await queue.Store.CountAsync(KeyRange.Prefix($"{queue.Name}/")));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_full_store_accepts_a_compaction_of_history_that_is_gone(bool isRemote) => RunOnFullStoreAsync(isRemote, async (queue, _) =>
    {
        long revision = (await queue.Store.RangeAsync(KeyRange.Single("any"))).Revision;

        await queue.Store.CompactAsync(revision);
        await queue.Store.CompactAsync(revision);
        await queue.Store.CompactAsync(revision - 1);

        await Assert.ThrowsAsync<CompactedException>(async () => await queue.Store.GetAsync("any", new ReadOptions { Revision = revision - 1 }));
    });

    [Fact]
    public async Task Queues_without_groups_work_with_8_operations_in_a_transaction()
    {
        await using TestServer server = await TestServer.StartAsync("--max-txn-ops=8");
        await using RaftKvClient client = TestClient.Connect(server.Url);
        GroupedQueue queue = new(client, "small");
        for (int i = 0; i < 12; i++)
            await client.Queues.EnqueueAsync(queue.Name, "\"item\""u8.ToArray());

        await queue.HandleAsync(new() { AttemptsMax = 1, TimeToLive = Homes.LeaseTime }, static _ => throw new IOException());
        Assert.Equal(12, (await client.Queues.ListItemsAsync(queue.Name, QueueItemState.Dead)).Items.Count);
        Assert.Equal(12, await client.Queues.RequeueDeadLettersAsync(queue.Name));

        await queue.DrainAsync([.. Enumerable.Repeat("item", 12)]);
    }

    [Fact]
    public async Task Groups_work_with_12_operations_in_a_transaction()
    {
        await using TestServer server = await TestServer.StartAsync("--max-txn-ops=12");
        await using RaftKvClient client = TestClient.Connect(server.Url);
        GroupedQueue queue = new(client, "small");
        string[] ids = await queue.AddAsync("a1", "a2", "a3", "b1", "b2", "c1", "c2", "c3");
        await client.TransactAsync(Transaction.Always(client.Queues.PrepareCancel(queue.Name, ids[^1])));

        await queue.HandleAsync(
            new() { AttemptsMax = 1, ContinuesGroupAfterDeadLetter = true, TimeToLive = Homes.LeaseTime },
            static delivery => delivery.Value is "a1" or "b1" ? throw new IOException() : Task.CompletedTask);
        await queue.AddAsync("b3", "b4");
        Assert.Equal(3, (await client.Queues.ListGroupItemsAsync(queue.Name, "b")).Items.Count);
        Assert.Equal(3, await client.Queues.PurgeGroupAsync(queue.Name, "b"));
        Assert.Equal(1, await client.Queues.RequeueDeadLettersAsync(queue.Name));

        await queue.DrainAsync("a1");
    }

    [Fact]
    public async Task The_error_for_too_many_items_reports_the_operations_of_the_caller()
    {
        await using TestServer server = await TestServer.StartAsync("--max-txn-ops=16");
        await using RaftKvClient client = TestClient.Connect(server.Url);
        Transaction transaction = await new GroupedQueue(client, "many").PrepareTransactionAsync(Enumerable.Repeat("a", 90));

        InvalidRequestException error = await Assert.ThrowsAsync<InvalidRequestException>(() => client.TransactAsync(transaction).AsTask());

        Assert.Equal(RequestError.TooManyOperations, error.Error);
        Assert.Contains("90 operations", error.Message, StringComparison.Ordinal);
    }

    // The first item is a dead letter, and the others wait behind it.
    private static async Task RunOnFullStoreAsync(bool isRemote, Func<GroupedQueue, List<string>, Task> test)
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        await using KeyValueStore store =
            await KeyValueStore.OpenAsync(new() { DataDirectory = folder.Path, RequestTimeout = Until.WaitLimit, StoreBytesMax = 1 << 20 });
        WebApplicationBuilder builder = WebApplication.CreateBuilder(new WebApplicationOptions { ContentRootPath = folder.Path });
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(store).AddEtcdApi().AddEtcdServer(address);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication application = builder.Build();
        await application.StartAsync();
        await using RaftKvClient client = TestClient.Connect($"{address}");
        GroupedQueue queue = new(store, "full");
        List<string> ids = [.. await queue.AddAsync("a")];
        await (await queue.TakeAsync("a", new() { AttemptsMax = 1, TimeToLive = Homes.LeaseTime })).AbandonAsync();
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(async () =>
        {
            while (ids.Count < 1000)
                ids.Add(await store.Queues.EnqueueAsync(queue.Name, Incompressible.Bytes(20_000), "a"));
        });
        Assert.Equal(RaftKvError.NoSpace, refusal.Error);

        await test(queue with { Store = isRemote ? client : store }, ids);

        await application.StopAsync();
    }
}
