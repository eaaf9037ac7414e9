using System.Collections.Concurrent;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>The order of a group after requeues and repeated commits, and the turns between groups.</summary>
public sealed class GroupOrderTests(Homes homes)
{
    public static TheoryData<Home> Kinds => QueueGroupTests.Kinds;

    [Theory, MemberData(nameof(Kinds))]
    public async Task Groups_take_turns_and_items_without_a_group_keep_their_order(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-turns");
        await queue.AddAsync("a1", "a2", "a3", "a4", "b1", "b2");
        foreach (string value in (string[])["x", "y"])
            await queue.Store.Queues.EnqueueAsync(queue.Name, KeyRange.ToUtf8(value));
        await queue.AddAsync("c1");

        long[] numbers = await queue.DrainAsync("a1", "b1", "x", "y", "c1", "a2", "b2", "a3", "a4");

        Assert.True(numbers[^1] < numbers[1], "The numbers still follow the commits.");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Dead_letters_that_are_requeued_together_keep_their_order(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-requeued");
        string[] values = [.. Enumerable.Range(1, 12).Select(static i => $"a{i}")];
        // The IDs sort against the commits.
        foreach (Operation item in (await queue.PrepareTransactionAsync(values.Reverse())).Success.Reverse())
            await queue.Store.TransactAsync(Transaction.Always(item));
        foreach (string value in values)
            await (await queue.TakeAsync(value, GroupedQueue.Continuing)).AbandonAsync();
        await queue.AddAsync("b1");
        ConcurrentQueue<string> handled = new();

        await queue.HandleAsync(new() { TimeToLive = Homes.LeaseTime }, async delivery =>
        {
            if (delivery.Value == "b1")
                Assert.Equal(12, await queue.Store.Queues.RequeueDeadLettersAsync(queue.Name));
            else
                handled.Enqueue(delivery.Value);
            await queue.GetStatusAsync();
        });

        Assert.Equal(values, handled);
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Requeued_dead_letters_take_turns_with_other_groups(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-requeued-turns");
        await queue.AddAsync("a1", "a2", "a3");
        foreach (string value in (string[])["a1", "a2", "a3"])
            await (await queue.TakeAsync(value, GroupedQueue.Continuing)).AbandonAsync();
        await queue.AddAsync("b1");

        await queue.Store.Queues.RequeueDeadLettersAsync(queue.Name);

        await queue.DrainAsync("a1", "b1", "a2", "a3");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_repeated_transaction_adds_nothing_while_one_of_its_items_is_stored(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-repeated");
        Transaction transaction = await queue.PrepareTransactionAsync(["a1", "a2"]);
        await queue.Store.TransactAsync(transaction);
        await (await queue.TakeAsync("a1")).CompleteAsync();

        await queue.Store.TransactAsync(transaction);
        await queue.DrainAsync("a2");
        await queue.Store.TransactAsync(transaction);

        await queue.DrainAsync("a1", "a2");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_repeated_transaction_strands_no_item_behind_its_dead_letter(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-stranded");
        Transaction transaction = await queue.PrepareTransactionAsync(["a1", "a2"]);
        await queue.Store.TransactAsync(transaction);
        await (await queue.TakeAsync("a1", GroupedQueue.Continuing)).AbandonAsync();
        await (await queue.TakeAsync("a2")).CompleteAsync();

        await queue.Store.TransactAsync(transaction);

        await queue.Store.Queues.RequeueDeadLettersAsync(queue.Name);
        await queue.DrainAsync("a1");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task An_item_that_is_repeated_right_after_its_cancellation_is_delivered(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-repeated-vacant");
        Transaction transaction = await queue.PrepareTransactionAsync(["a1"]);
        await queue.Store.TransactAsync(transaction);
        string key = Assert.Single((await queue.Store.RangeAsync(KeyRange.Prefix($"{queue.Name}/items/"))).Items).KeyText;
        Assert.True(await queue.Store.Queues.CancelAsync(queue.Name, key.Split('/')[^1]));

        await queue.Store.TransactAsync(transaction);

        await queue.DrainAsync("a1");
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Functions_and_transactions_of_a_completion_enqueue_in_the_order_of_the_calls(Home home)
    {
        GroupedQueue queue = await OpenAsync(home, "group-completion-order");
        GroupedQueue next = queue with { Name = "group-completion-next" };
        await queue.AddAsync("a");

        await queue.HandleAsync(new() { TimeToLive = Homes.LeaseTime }, async delivery =>
        {
            foreach (int number in (int[])[1, 3])
            {
                delivery.CommitOnCompletion(async t => await queue.Store.Queues.EnqueueAsync(t, next.Name, KeyRange.ToUtf8($"b{number}"), "b"));
                delivery.CommitOnCompletion(await next.PrepareTransactionAsync([$"b{number + 1}"]));
            }
        });

        await next.DrainAsync("b1", "b2", "b3", "b4");
    }

    private async Task<GroupedQueue> OpenAsync(Home home, string name) => new(await homes.OpenAsync(home), name);
}
