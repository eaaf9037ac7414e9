using System.Collections.Concurrent;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>A handler's outcomes, and the calls for one group, on every kind of store.</summary>
public sealed class GroupControlTests(Homes homes)
{
    public static TheoryData<Home> Kinds => QueueGroupTests.Kinds;

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_handler_postpones_or_gives_up_an_item_together_with_its_writes(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-outcomes");
        string[] ids = await queue.AddAsync("a1", "a2", "b1", "c1");
        ConcurrentQueue<string> deliveries = new();
        QueueGroupStatus? postponed = null;

        await queue.HandleAsync(new() { ConcurrencyMax = 1, AttemptsMax = 1, TimeToLive = Homes.LeaseTime }, async delivery =>
        {
            deliveries.Enqueue($"{delivery.Value}:{delivery.Attempt}{delivery.PreviousReason}");
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"outcomes-seen/{deliveries.Count}", "")));
            if (deliveries.Count == 1)
                delivery.Postpone(TimeSpan.FromHours(1), reason: "busy");
            else if (delivery.Value == "b1")
                delivery.DeadLetter("410 Gone");
            else if (delivery.Value == "c1")
            {
                postponed = await queue.Store.Queues.GetGroupStatusAsync(queue.Name, "a");
                await queue.Store.Queues.RetryNowAsync(queue.Name, ids[0]);
            }
        });

        Assert.Equal(["a1:1", "b1:1", "c1:1", "a1:1busy", "a2:1"], deliveries);
        Assert.Equal((QueueItemState.Delayed, false, 2), (postponed!.FirstItem!.State, postponed.IsBlocked, postponed.Depth));
        Assert.Equal("410 Gone", (await queue.Store.Queues.ListDeadLettersAsync(queue.Name).SingleAsync()).Reason);
        Assert.Equal(5, await queue.Store.CountAsync(KeyRange.Prefix("outcomes-seen/")));
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_group_reports_its_state_and_lists_its_items(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-state");
        await AssertStatusAsync(null, null, isBlocked: false, depth: 0, skipped: 0);
        string[] ids = await queue.AddAsync("a1", "a2", "a3", "a4");
        await AssertStatusAsync(ids[0], QueueItemState.Ready, isBlocked: false, depth: 4, skipped: 0);
        await (await queue.TakeAsync("a1", GroupedQueue.Continuing)).AbandonAsync();
        await AssertStatusAsync(ids[1], QueueItemState.Ready, isBlocked: false, depth: 3, skipped: 1);
        QueueItem item = await queue.TakeAsync("a2");
        await AssertStatusAsync(ids[1], QueueItemState.Running, isBlocked: false, depth: 3, skipped: 1);
        await item.AbandonAsync(Homes.LeaseTime, "down");
        await queue.AddAsync("b1");

        // Release 0.11 leaves the mark empty, or does not update it.
        foreach (string mark in (string[])["", QueueItemIdCodec.WithoutGroup(ids[0])])
        {
            await queue.Store.PutAsync($"{queue.Name}/group-open/a", mark);
            await AssertStatusAsync(ids[1], QueueItemState.Delayed, isBlocked: true, depth: 3, skipped: 1);
        }
        QueueItemPage first = await queue.Store.Queues.ListGroupItemsAsync(queue.Name, "a", limit: 3);
        QueueItemPage second = await queue.Store.Queues.ListGroupItemsAsync(queue.Name, "a", first.Next);
        Assert.Equal(
            ids.Zip([QueueItemState.Dead, QueueItemState.Delayed, QueueItemState.Waiting, QueueItemState.Waiting]),
            first.Items.Concat(second.Items).Select(static listed => (listed.Id, listed.State)));
        Assert.Equal(("down", "\"a4\"", null), (first.Items[1].Reason, second.Items[0].ValueText, second.Next));

        async Task AssertStatusAsync(string? id, QueueItemState? state, bool isBlocked, long depth, long skipped)
        {
            QueueGroupStatus status = await queue.Store.Queues.GetGroupStatusAsync(queue.Name, "a");
            Assert.Equal(
                (id, state, isBlocked, depth, skipped),
                (status.FirstItem?.Id, status.FirstItem?.State, status.IsBlocked, status.Depth, status.SkippedItems));
        }
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_purge_deletes_items_in_every_state_and_cancels_the_running_one(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-purged");
        await queue.AddAsync("a1", "a2", "a3", "a4");
        await (await queue.TakeAsync("a1", GroupedQueue.Continuing)).AbandonAsync();
        QueueItem running = await queue.TakeAsync("a2");
        await queue.AddAsync("b1");

        Assert.Equal(4, await queue.Store.Queues.PurgeGroupAsync(queue.Name, "a"));

        Assert.Equal(0, await queue.Store.Queues.PurgeGroupAsync(queue.Name, "a"));
        await queue.AddAsync("a5");
        await (await queue.TakeAsync("b1")).CompleteAsync();
        await queue.AssertNothingIsReadyAsync();
        Assert.Equal(RaftKvError.LeaseNotFound, (await Assert.ThrowsAsync<RaftKvException>(() => running.CompleteAsync().AsTask())).Error);
        await running.DisposeAsync();
        await queue.DrainAsync("a5");
    }

    private async Task<GroupedQueue> OpenAsync(Home home, string name) => new(await homes.OpenAsync(home), name);
}
