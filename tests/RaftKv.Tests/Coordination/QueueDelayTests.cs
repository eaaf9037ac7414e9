using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>A delayed item is never early and at most two seconds late, also after a restore or with a wrong clock.</summary>
public sealed class QueueDelayTests
{
    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero };
    private static readonly DateTimeOffset Start = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_delay_of_30_days_ends_within_two_seconds(bool isRetry)
    {
        ManualTime time = new() { Epoch = Start };
        SimulatedMember.Run(1, time, async member =>
        {
            (Queues queues, TimeSpan delay) = (member.Store.Queues, TimeSpan.FromDays(30));
            await queues.EnqueueAsync("jobs", default, isRetry ? TimeSpan.Zero : delay);
            if (isRetry)
                await (await queues.TakeAsync("jobs"))!.AbandonAsync(delay);

            time.Advance(delay - TimeSpan.FromMilliseconds(1));
            await member.SettleAsync();
            Assert.Null(await queues.TakeAsync("jobs", NoWait));
            Task<QueueItem?> waiting = queues.TakeAsync("jobs").AsTask();
            await member.SettleAsync();
            time.Advance(TimeSpan.FromMilliseconds(1001));
            await member.SettleAsync();

            Assert.True(waiting.IsCompleted);
            Assert.NotNull(await waiting);
        });
    }

    [Theory]
    [InlineData(StoreRecovery.RevisionBump)]
    [InlineData(0, Traits = ["Category", "Long"])]
    public async Task An_item_that_is_overdue_when_its_backup_is_restored_is_ready(long revisionBump)
    {
        using TemporaryFolder folder = new();
        using MemoryStream backup = new();
        await using (OneMember member = await OneMember.OpenAsync(leaseTime: new ManualTime { Epoch = Start }))
        {
            await member.Store.Queues.EnqueueAsync("jobs", "later"u8.ToArray(), TimeSpan.FromDays(3));
            await member.Store.Queues.EnqueueAsync("jobs", "overdue"u8.ToArray(), TimeSpan.FromDays(1));
            await member.Store.BackupAsync(backup);
        }
        backup.Position = 0;
        KeyValueStoreOptions options = new()
        {
            DataDirectory = folder.Path,
            ClusterId = "restored",
            RequestTimeout = OneMember.RequestTime,
            LeaseTimeProvider = new ManualTime { Epoch = Start.AddDays(2) },
        };

        StoreRecovery.Restore(options, backup, revisionBump);

        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        Assert.Equal("overdue", (await restored.Queues.TakeAsync("jobs", NoWait))?.ValueText);
        Assert.Null(await restored.Queues.TakeAsync("jobs", NoWait));
    }

    [Fact]
    public void A_consumer_that_has_dropped_a_late_delay_reads_the_queue_again_when_that_delay_is_next()
    {
        QueueItemIndex index = new(readyItemsMax: int.MaxValue);
        for (int i = 0; index.DelayedItems.Count == i; i++)
            index.AddOrReplace(new DelayedItem($"{i}", Start.AddSeconds(i)));
        while (index.DelayedItems.Count > 1)
            index.Remove(index.DelayedItems.Min!.Id);
        index.AddOrReplace(new DelayedItem("latest", Start.AddYears(1)));
        Assert.False(index.IsNextDelayedItemEvicted);

        index.Remove(index.DelayedItems.Min!.Id);

        Assert.True(index.IsNextDelayedItemEvicted);
    }

    public static MatrixTheoryData<int, int, bool> WrongClocks => new([-1, 1], [0, 1], [false, true]);

    [Long]
    [Theory, MemberData(nameof(WrongClocks))]
    public void One_wrong_clock_of_three_makes_an_item_neither_early_nor_late(int hours, int producer, bool isDate) =>
        SimulatedMember.Run(3, null, async member =>
        {
            member.Cluster.Nodes[0].Conditions.WallClockAheadMicros = hours * 3_600_000_000L;
            Task<Task<QueueItem?>> first = Task.WhenAny(member.Stores.Select(static store => store.Queues.TakeAsync("jobs").AsTask()));
            await member.SettleAsync();
            (TimeProvider right, TimeSpan delay) = (member.Stores[2].TimeProvider, TimeSpan.FromSeconds(8));
            DateTimeOffset due = right.GetUtcNow() + delay;

            await member.Stores[producer].Queues.ScheduleAsync("jobs", default, isDate ? due : delay);

            Assert.NotNull(await await first);
            Assert.InRange(right.GetUtcNow(), due, due.AddSeconds(2));
        });
}
