using RaftKv.Coordination;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Hosted handlers of a queue with groups, in virtual time.</summary>
public sealed class GroupHandlerTests
{
    [Fact]
    public void Three_replicas_keep_the_order_of_each_group_through_retries() => SimulatedMember.Run(members: 3, leaseTime: null, async member =>
    {
        const int Groups = 10;
        await FillAsync(member.Store, count: 10 * Groups, static number => $"{number % Groups}");
        (List<int> handled, HashSet<string> running, int mostAtOnce, bool overlaps) = ([], [], 0, false);
        foreach (KeyValueStore store in member.Stores)
        {
            Start<int>(store, new() { RetryDelay = TimeSpan.FromMilliseconds(100) }, async delivery =>
            {
                overlaps |= !running.Add(delivery.Group!);
                mostAtOnce = Math.Max(mostAtOnce, running.Count);
                await member.DelayAsync(20_000 + (1000 * (delivery.Value % 13)));
                running.Remove(delivery.Group!);
                handled.Add(delivery is { Attempt: 1 } && delivery.Value % 7 == 0 ? throw new IOException() : delivery.Value);
            });
        }

        await UntilDrainedAsync(member);

        Assert.False(overlaps);
        Assert.InRange(mostAtOnce, Groups / 2, Groups);
        Assert.Equal(
            Enumerable.Range(0, 10 * Groups).OrderBy(static number => number % Groups), handled.OrderBy(static number => number % Groups));
    });

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_consumer_reads_no_more_keys_for_more_groups_or_blocked_items(bool isOneBlockedGroup) => SimulatedMember.Run(async member =>
    {
        Assert.InRange(await CountReadKeysAsync(2500), 1, await CountReadKeysAsync(500) * 1.1);

        async Task<double> CountReadKeysAsync(int count)
        {
            string queue = $"deep-{count}";
            await FillAsync(member.Store, count, number => isOneBlockedGroup ? "blocked" : $"{number}", queue);
            await FillAsync(member.Store, count: 20, static _ => "other", queue);
            InterposedMember store = new(member.Store);
            await (await store.Queues.TakeAsync(queue))!.AbandonAsync(TimeSpan.FromHours(1));
            for (int i = 0; i < 20; i++)
                await (await store.Queues.TakeAsync(queue))!.CompleteAsync();
            return store.KeysReturned;
        }
    });

    [Fact]
    public void A_small_tenant_waits_for_one_round_of_a_large_one() => SimulatedMember.Run(async member =>
    {
        await FillAsync(member.Store, count: 200, static number => number < 198 ? $"large {number % 5}" : "small");
        List<string?> groups = [];

        Start<int>(member.Store, new() { ConcurrencyMax = 1 }, delivery =>
        {
            groups.Add(delivery.Group);
            return Task.CompletedTask;
        });
        await UntilDrainedAsync(member);

        Assert.Equal((5, 11), (groups.IndexOf("small"), groups.LastIndexOf("small")));
    });

    [Fact]
    public void Groups_take_turns_although_a_consumer_keeps_only_a_few_in_memory() => SimulatedMember.Run(async member =>
    {
        const int Groups = 40;
        // With the real limit, a consumer has room for all tickets of one commit.
        for (int number = 0; number < 3 * Groups; number++)
            await member.Store.Queues.EnqueueAsync(Name, number, TypeOf<int>(), group: $"{number / 3}");
        TakeOptions options = new();
        QueueConsumer consumer = member.Store.Queues.CreateConsumer(Name, new QueueConsumerOptions(KeptItemsMax: 8), options.TimeToLive);
        Task dispatching = consumer.Dispatcher.RunAsync();
        QueueHandlerSlot slot = new(consumer, options, isOnlySlot: true, CancellationToken.None);

        foreach (int number in Enumerable.Range(0, 3 * Groups).OrderBy(static number => number % 3))
        {
            QueueItem item = (await slot.TakeAsync())!;
            Assert.Equal($"{number}", item.ValueText);
            Assert.InRange(consumer.Dispatcher.ReadyItemCount, 0, 8 + 1);
            await item.CompleteAsync();
        }
        consumer.Dispatcher.StopWhenIdle();
        await dispatching;
    });

    [Fact]
    public void A_postponed_item_waits_for_its_delay_and_returns_behind_the_items_queued_by_then() => SimulatedMember.Run(async member =>
    {
        List<(int Value, int Attempt, long Micros)> deliveries = [];
        await member.Store.Queues.EnqueueAsync(Name, 0, TypeOf<int>(), group: "a");
        Start<int>(member.Store, new() { ConcurrencyMax = 1, AttemptsMax = 2 }, async delivery =>
        {
            deliveries.Add((delivery.Value, delivery.Attempt, member.Cluster.NowMicros));
            if (delivery.Value == 0)
                delivery.Postpone(TimeSpan.FromSeconds(20), countsAttempt: deliveries.Count > 1);
            else
                await PassAsync(member, seconds: 10);
        });
        await PassAsync(member, seconds: 15);
        Assert.Equal(0, (await member.Store.Queues.GetStatusAsync(Name)).BlockedGroupCount);

        await EnqueueAsync(member.Store, [1, 2]);
        await PassAsync(member, seconds: 8);
        await EnqueueAsync(member.Store, [3]);
        await UntilDrainedAsync(member);

        Assert.Equal([(0, 1), (1, 1), (2, 1), (0, 1), (3, 1), (0, 2)], deliveries.Select(static delivery => (delivery.Value, delivery.Attempt)));
        Assert.InRange(deliveries[5].Micros - deliveries[3].Micros, 20_000_000, 22_000_000);
        Assert.Contains("last attempt", (await member.Store.Queues.ListDeadLettersAsync(Name).SingleAsync()).Reason, StringComparison.Ordinal);
    });

    [Fact]
    public void A_delivery_has_one_outcome_which_a_unit_test_can_inspect()
    {
        (QueueDelivery<int> postponed, QueueDelivery<int> dead) = (new(1), new(1));
        Assert.Throws<InvalidRequestException>(() => postponed.Postpone(TimeSpan.FromSeconds(-1)));

        postponed.Postpone(TimeSpan.FromSeconds(3), reason: "busy");
        dead.DeadLetter("gone");

        Assert.Equal((TimeSpan.FromSeconds(3), null), (postponed.PostponedBy, postponed.DeadLetterReason));
        Assert.Equal((null, "gone"), (dead.PostponedBy, dead.DeadLetterReason));
        Assert.Throws<InvalidOperationException>(() => postponed.DeadLetter("gone"));
    }

    [Fact]
    public void Items_that_fail_together_are_retried_at_different_times() => SimulatedMember.Run(async member =>
    {
        await EnqueueAsync(member.Store, Enumerable.Range(0, 20));
        Start<int>(member.Store, new() { RetryDelay = TimeSpan.FromSeconds(100) }, static _ => throw new IOException());
        await member.SettleAsync();

        TimeSpan[] delays = [.. (await member.Store.Queues.ListItemsAsync(Name, QueueItemState.Delayed)).Items
            .Select(static item => item.DueTime!.Value - item.Since!.Value).DistinctBy(static delay => Math.Round(delay.TotalSeconds))];

        Assert.InRange(delays.Length, 4, 8);
        Assert.All(delays, static delay => Assert.InRange(delay.TotalSeconds, 99.9, 125.1));
    });

    [Theory]
    [InlineData(3, 6)]
    [InlineData(2, 1)]
    public void After_a_crash_first_attempts_resume_together_unless_the_next_is_the_last(int attemptsMax, int atOnce) =>
        SimulatedMember.Run(async member =>
        {
            QueueHandlerOptions options = new() { ConcurrencyMax = 6, AttemptsMax = attemptsMax, TimeToLive = TimeSpan.FromSeconds(2) };
            await FillAsync(member.Store, count: 6, static number => $"{number}");
            InterposedMember crashing = new(member.Store);
            Start<int>(crashing, options, static _ => new TaskCompletionSource().Task);
            await member.SettleAsync();
            crashing.Before = static _ => new TaskCompletionSource().Task;
            (int running, int mostAtOnce) = (0, 0);

            Start<int>(member.Store, options, async _ =>
            {
                mostAtOnce = Math.Max(mostAtOnce, ++running);
                await member.SettleAsync();
                running--;
            });
            await PassAsync(member, seconds: 4);
            QueueStatus status = await member.Store.Queues.GetStatusAsync(Name);
            Assert.Equal((0, 6, 0), (mostAtOnce, status.Depth, status.BlockedGroupCount));
            await UntilDrainedAsync(member);

            Assert.Equal(atOnce, mostAtOnce);
        });

    [Fact]
    public void The_status_reports_the_oldest_item_that_waits_in_a_group_and_skips_dead_letters() => SimulatedMember.Run(async member =>
    {
        await FillAsync(member.Store, count: 20, static number => $"dead {number}");
        for (int i = 0; i < 20; i++)
            await (await member.Store.Queues.TakeAsync(Name, new TakeOptions { AttemptsMax = 1 }))!.AbandonAsync();
        await PassAsync(member, seconds: 10);
        Assert.Equal(TimeSpan.Zero, (await member.Store.Queues.GetStatusAsync(Name)).OldestWaitingAge);
        await FillAsync(member.Store, count: 2, static _ => "dead 7");

        await PassAsync(member, seconds: 22);

        QueueStatus status = await member.Store.Queues.GetStatusAsync(Name);
        Assert.Equal((TimeSpan.Zero, 22, 20), (status.OldestAge, (int)status.OldestWaitingAge!.Value.TotalSeconds, status.BlockedGroupCount));
    });

    [Fact, Long]
    public void The_calls_for_a_group_cost_the_same_beside_many_groups_and_a_purge_takes_few_commits() => SimulatedMember.Run(async member =>
    {
        await FillAsync(member.Store, count: 5001, static _ => "large");
        await (await member.Store.Queues.TakeAsync(Name))!.CompleteAsync();
        long keysAlone = await CountReadKeysAsync();
        await FillAsync(member.Store, count: 500, static number => $"{number}");
        Assert.Equal(keysAlone, await CountReadKeysAsync());
        InterposedMember purging = new(member.Store);
        purging.After = async _ =>
        {
            purging.After = static _ => Task.CompletedTask;
            await member.Store.Queues.EnqueueAsync(Name, -1, TypeOf<int>(), group: "large");
        };
        long revision = member.Store.Status.Revision;

        Assert.Equal(5000, await purging.Queues.PurgeGroupAsync(Name, "large"));

        Assert.InRange(member.Store.Status.Revision - revision, 1, 99);
        Assert.Equal("-1", Assert.Single((await member.Store.Queues.ListGroupItemsAsync(Name, "large")).Items).ValueText);
        Assert.Equal(501, (await member.Store.Queues.GetStatusAsync(Name)).Depth);

        async Task<long> CountReadKeysAsync()
        {
            InterposedMember store = new(member.Store);
            Assert.Equal(5000, (await store.Queues.GetGroupStatusAsync(Name, "large")).Depth);
            Assert.Equal(10, (await store.Queues.ListGroupItemsAsync(Name, "large", limit: 10)).Items.Count);
            return store.KeysReturned;
        }
    });

    private static async Task FillAsync(KeyValueStore store, int count, Func<int, string> groupOf, string queue = Name)
    {
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(50))
        {
            List<Operation> items = [];
            foreach (int number in numbers)
                items.Add(await store.Queues.PrepareEnqueueAsync(queue, number, TypeOf<int>(), groupOf(number)));
            await store.TransactAsync(Transaction.Always(items));
        }
    }
}
