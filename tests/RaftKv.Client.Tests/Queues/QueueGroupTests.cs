using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>The items of a group are handled one at a time, in commit order, on every kind of store.</summary>
public sealed class QueueGroupTests(Homes homes)
{
    private static readonly TakeOptions Twice = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime, AttemptsMax = 2 };

    public static TheoryData<Home> Kinds { get; } = [Home.Embedded, Home.Server, Homes.EtcdRow];

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_running_item_holds_back_only_its_own_group(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-parallel");
        await queue.AddAsync("a1", "a2", "b1");
        await queue.Store.Queues.EnqueueAsync(queue.Name, "plain"u8.ToArray(), group: null);

        (QueueItem a1, QueueItem b1, QueueItem plain) = (await queue.TakeAsync("a1"), await queue.TakeAsync("b1"), await queue.TakeAsync("plain"));
        await queue.AssertNothingIsReadyAsync();
        QueueStatus status = await queue.GetStatusAsync();
        Assert.Equal((4, 0, 1, 0), (status.Depth, status.Ready, status.WaitingInGroups, status.BlockedGroupCount));
        Assert.Equal(("a", "b", null, 0), (a1.Group, b1.Group, plain.Group, plain.SequenceNumber));
        // This item arrives after its predecessor has started.
        await queue.AddAsync("b2");
        await Task.WhenAll(new[] { a1, b1, plain }.Select(static item => item.CompleteAsync().AsTask()));

        await queue.DrainAsync("a2", "b2");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_group_follows_commits_and_operations_with_rising_numbers(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-order");
        List<Operation> items = [];
        for (int i = 39; i >= 0; i--)
            items.Insert(0, await queue.PrepareAsync($"a{i}"));
        Transaction skipped = Transaction.When(Compare.Version("group-order-missing").NotEqual(0)).Then(await queue.PrepareAsync("a-skipped"));

        // The group is empty, and its first item does not run.
        await queue.Store.TransactAsync(
            Transaction.Always(Operation.Nested(skipped), items[0]).Then(Operation.Nested(Transaction.Always(items[1..4]))).Then(items[4]));
        await queue.Store.TransactAsync(Transaction.Always(items[5..10]));
        // A caller repeats a commit whose outcome it does not know.
        foreach (Operation item in items[10..].SelectMany(static item => new[] { item, item }))
            await queue.Store.TransactAsync(Transaction.Always(item));
        await queue.Store.TransactAsync(async transaction =>
        {
            await queue.Store.Queues.EnqueueAsync(transaction, queue.Name, "a40"u8.ToArray(), "a");
            string id = await queue.Store.Queues.EnqueueAsync(transaction, queue.Name, "a-canceled"u8.ToArray(), "a");
            Assert.True(await queue.Store.Queues.CancelAsync(transaction, queue.Name, id));
            Assert.False(await queue.Store.Queues.CancelAsync(transaction, queue.Name, id));
            await queue.Store.Queues.EnqueueAsync(transaction, queue.Name, "a41"u8.ToArray(), "a");
        });

        Assert.Equal(42, (await queue.GetStatusAsync()).Depth);
        long[] numbers = await queue.DrainAsync([.. Enumerable.Range(0, 42).Select(static i => $"a{i}")]);
        Assert.Equal(numbers.Distinct().Order(), numbers);
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_retry_and_a_dead_letter_block_their_group_and_keep_their_number(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-blocked");
        await queue.AddAsync("a1", "a2", "b1");
        QueueItem first = await queue.TakeAsync("a1", Twice);

        await first.AbandonAsync(Homes.LeaseTime, "down");
        await (await queue.TakeAsync("b1")).CompleteAsync();
        await AssertBlockedAsync(isDead: false, attempts: 1);
        Assert.True(await queue.Store.Queues.RetryNowAsync(queue.Name, first.Id));
        await (await queue.TakeAsync("a1", Twice)).AbandonAsync(reason: "down");
        await AssertBlockedAsync(isDead: true, attempts: 2);
        DeadLetter letter = await queue.Store.Queues.ListDeadLettersAsync(queue.Name).SingleAsync();
        Assert.Equal(("a", "\"a1\""), (letter.Group, letter.ValueText));
        Assert.True(await queue.Store.Queues.RequeueDeadLetterAsync(queue.Name, first.Id));
        // A lost claim brings the same item first again.
        await queue.Store.Leases.RevokeAsync((await queue.TakeAsync("a1")).WaitEntry.Lease.Id);

        Assert.Equal(first.SequenceNumber, (await queue.DrainAsync("a1", "a2"))[0]);

        async Task AssertBlockedAsync(bool isDead, int attempts)
        {
            await queue.AssertNothingIsReadyAsync();
            BlockedGroup blocked = Assert.Single((await queue.GetStatusAsync()).BlockedGroups);
            Assert.Equal(
                ("a", first.Id, isDead, attempts, "down"), (blocked.Group, blocked.ItemId, blocked.IsDeadLetter, blocked.Attempts, blocked.Reason));
        }
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_group_can_continue_after_dead_letters_and_still_runs_one_item_at_a_time(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-continued");
        TakeOptions once = GroupedQueue.Continuing;
        await queue.AddAsync("a1", "a2", "a3");
        QueueItem a1 = await queue.TakeAsync("a1", once);
        await a1.AbandonAsync();
        QueueItem a2 = await queue.TakeAsync("a2", once);
        await a2.DisposeAsync();
        QueueItem a3 = await queue.TakeAsync("a3", once);
        QueueStatus status = await queue.GetStatusAsync();
        Assert.Equal((1, 2, 0), (status.Depth, status.DeadLetters, status.BlockedGroupCount));

        Assert.True(await queue.Store.Queues.DeleteDeadLetterAsync(queue.Name, a2.Id));
        Assert.True(await queue.Store.Queues.RequeueDeadLetterAsync(queue.Name, a1.Id));
        await queue.AssertNothingIsReadyAsync();
        await a3.CompleteAsync();

        Assert.Equal([a1.SequenceNumber], await queue.DrainAsync("a1"));
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task The_next_item_waits_until_the_holder_of_a_canceled_item_knows(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-canceled");
        string[] ids = await queue.AddAsync("a1", "a2", "a3", "a4");
        QueueItem a1 = await queue.TakeAsync("a1");

        await queue.Store.TransactAsync(Transaction.Always([.. ids[..2].Select(id => queue.Store.Queues.PrepareCancel(queue.Name, id))]));
        await queue.AssertNothingIsReadyAsync();
        Assert.Equal(RaftKvError.LeaseNotFound, (await Assert.ThrowsAsync<RaftKvException>(() => a1.CompleteAsync().AsTask())).Error);
        await a1.DisposeAsync();
        QueueItem a3 = await queue.TakeAsync("a3");
        Assert.True(await queue.Store.Queues.RetryNowAsync(queue.Name, a3.Id));
        await queue.AssertNothingIsReadyAsync();
        await a3.DisposeAsync();

        await queue.DrainAsync("a3", "a4");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_completion_can_cancel_and_enqueue_items_of_its_own_group(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-chained");
        string[] ids = await queue.AddAsync("a1", "a2", "a3");

        await (await queue.TakeAsync("a1")).CompleteAsync([queue.Store.Queues.PrepareCancel(queue.Name, ids[1])]);
        await (await queue.TakeAsync("a3")).CompleteAsync([await queue.PrepareAsync("a4"), await queue.PrepareAsync("a5")]);

        await queue.DrainAsync("a4", "a5");
    }

    [Fact]
    public async Task A_transaction_has_room_for_128_items_in_groups()
    {
        GroupedQueue queue = await OpenAsync(Home.Server, "group-full");

        await queue.Store.TransactAsync(async transaction =>
        {
            for (int i = 0; i < 128; i++)
                await queue.Store.Queues.EnqueueAsync(transaction, queue.Name, "item"u8.ToArray(), $"{i % 100}");
        });

        QueueStatus status = await queue.GetStatusAsync();
        Assert.Equal((128, 100, 28), (status.Depth, status.Ready, status.WaitingInGroups));
    }

    [Fact]
    public async Task A_group_is_any_text_of_1_to_128_bytes()
    {
        GroupedQueue queue = await OpenAsync(Home.Embedded, "group-names");
        string[] groups = ["a", "a/000", "a.date", "a%2F000", "Gerät 7\n", new string('x', 128)];
        foreach (string group in groups)
            await queue.Store.Queues.EnqueueAsync(queue.Name, "item"u8.ToArray(), group);

        foreach (string group in groups)
            Assert.Equal(group, (await queue.TakeAsync("item")).Group);
        foreach (string group in (string[])["", new string('ä', 65)])
        {
            await Assert.ThrowsAsync<InvalidRequestException>(
                () => queue.Store.Queues.EnqueueAsync(queue.Name, "item"u8.ToArray(), group).AsTask());
        }
    }

    private async Task<GroupedQueue> OpenAsync(Home home, string name) => new(await homes.OpenAsync(home), name);
}
