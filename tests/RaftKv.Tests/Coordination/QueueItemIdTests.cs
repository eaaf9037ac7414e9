using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>The revision in an item's ID may be stale, and that changes no delivery.</summary>
public sealed class QueueItemIdTests
{
    private const string Queue = "jobs";

    private static readonly byte[] Value = [1];
    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = TimeSpan.FromHours(1) };

    [Theory]
    [InlineData(null)]
    [InlineData("group")]
    public void An_item_from_a_lagging_follower_sorts_before_earlier_commits_but_is_delivered_after_them(string? group)
    {
        ZonedCluster zones = new();
        zones.Cluster.Network.Clog(zones.Leader.Status.NodeId, zones.Follower.Status.NodeId);
        zones.Wait(zones.Leader.PutAsync("k", "v"));
        // More than the first page of a consumer, or of a group's backlog.
        Task<string>[] earlier = [.. Enumerable.Range(0, 20).Select(_ => EnqueueAsync(zones.Leader))];
        zones.Wait(Task.WhenAll(earlier));

        Task<string> late = EnqueueAsync(zones.Follower);
        zones.Cluster.Network.Heal();
        zones.Wait(late);

        string[] ids = [.. earlier.Append(late).Select(static call => call.Result)];
        Assert.Equal(ids[^1], ids.Min(StringComparer.Ordinal));
        List<QueueItem> items = [];
        for (; zones.Wait(zones.Leader.Queues.TakeAsync(Queue, NoWait)) is { } item; zones.Wait(item.CompleteAsync().AsTask()))
            items.Add(item);
        Assert.Equal(ids, items.Select(static item => item.Id));
        Assert.Equal(group is null ? [0] : items.Select(static item => item.SequenceNumber).Order(),
            items.Select(static item => item.SequenceNumber).Distinct());

        Task<string> EnqueueAsync(KeyValueStore store) =>
            store.Queues.ProducerFor(Queue).SendAsync(Value, dueTime: null, group, CancellationToken.None).AsTask();
    }

    [Fact]
    public void A_member_that_was_cut_off_does_not_take_the_revision_of_its_own_copy()
    {
        ZonedCluster zones = new();
        zones.Cluster.Network.Isolate(zones.Follower.Status.NodeId, zones.Cluster.Nodes.Select(static node => node.Id));
        zones.Cluster.RunUntil(() => !zones.Follower.Status.IsReady);
        long revision = zones.Wait(zones.Leader.PutAsync("k", "v")).Revision;

        ValueTask<string> enqueue = zones.Follower.Queues.ScheduleAsync(Queue, Value);
        zones.Cluster.Network.Heal();

        Assert.Equal(revision, QueueItemIdCodec.RevisionOf(zones.Wait(enqueue)));
    }

    [Fact]
    public void Members_that_read_the_same_revision_create_different_IDs()
    {
        ZonedCluster zones = new();

        string[] ids = [.. zones.Stores.SelectMany(
            store => Enumerable.Range(0, 50).Select(_ => zones.Wait(store.Queues.PrepareScheduleAsync(Queue, Value)).Id))];

        Assert.Single(ids.Select(QueueItemIdCodec.RevisionOf).Distinct());
        Assert.Distinct(ids.Select(QueueItemIdCodec.SortPositionOf));
    }

    [Fact]
    public void An_ID_does_not_take_the_higher_revision_of_an_earlier_one() => SimulatedMember.Run(static member =>
    {
        QueueItemIdGenerator generator = new(member.Store);
        long[] revisions = [1000, 5, 1000, 6];

        Assert.Equal(revisions, revisions.Select(revision => QueueItemIdCodec.RevisionOf(generator.NextId(generator.SequenceOf(revision), null))));
        return Task.CompletedTask;
    });

    [Fact]
    public void An_enqueue_does_not_give_its_transaction_a_stale_snapshot()
    {
        ZonedCluster zones = new();
        zones.Cluster.Network.Clog(zones.Leader.Status.NodeId, zones.Follower.Status.NodeId);
        zones.Wait(zones.Leader.PutAsync("k", "new"));
        List<string?> seen = [];

        Task call = zones.Follower.TransactAsync(async transaction =>
        {
            await zones.Follower.Queues.EnqueueAsync(transaction, Queue, Value);
            seen.Add(await transaction.GetAsync("k"));
        }).AsTask();
        zones.Cluster.Run(ZonedCluster.TripMicros);
        zones.Cluster.Network.Heal();
        zones.Wait(call);

        Assert.Equal(["new"], seen);
    }

    [Theory]
    [InlineData(false, "RangeHere")]
    [InlineData(true, "Range")]
    public void A_transaction_with_100_items_makes_one_read(bool readsKey, string read) => SimulatedMember.Run(async member =>
    {
        await member.UntilAsync(() => member.Store.Status.IsReady, "the member is ready");
        InterposedMember store = new(member.Store);

        await store.TransactAsync(async transaction =>
        {
            if (readsKey)
                await transaction.GetAsync("k");
            for (int i = 0; i < 100; i++)
                await store.Queues.EnqueueAsync(transaction, Queue, Value);
        });

        Assert.Equal([read, "Transact"], store.Calls);
        Assert.Equal(100, (await store.Queues.GetStatusAsync(Queue)).Ready);
    });

    [Fact]
    public void A_client_reads_the_revision_linearizably() => SimulatedMember.Run(static async member =>
    {
        InterposedClient store = new(member.Store);

        await store.Queues.EnqueueAsync(Queue, Value);

        Assert.Equal(["Range", "Put"], store.Calls);
    });

    [Fact, Long]
    public void The_items_of_a_slow_transaction_keep_their_order_beside_many_other_enqueues() => SimulatedMember.Run(static async member =>
    {
        Queues queues = member.Store.Queues;
        List<string> ids = [];

        await member.Store.TransactAsync(async transaction =>
        {
            await transaction.GetAsync("k");
            for (int i = 0; i < 100; i++)
            {
                // More revisions than the generator keeps.
                for (int other = 0; i == 50 && other < 1100; other++)
                    await queues.EnqueueAsync("other", Value);
                ids.Add(await queues.ScheduleAsync(transaction, Queue, Value));
            }
        });

        foreach (string id in ids)
            Assert.Equal(id, (await queues.TakeAsync(Queue, NoWait))?.Id);
    });
}
