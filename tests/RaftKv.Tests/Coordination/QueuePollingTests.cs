using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination;

/// <summary>Polls, the status and requeues are exact without writing or reading more than they must.</summary>
public sealed class QueuePollingTests
{
    private static readonly DateTimeOffset Start = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Long]
    [Theory]
    [InlineData(0)]
    [InlineData(50)]
    public void Empty_polls_beside_a_delayed_item_write_nothing(int waitMillis) => SimulatedMember.Run(async member =>
    {
        await member.Store.Queues.EnqueueAsync("jobs", default, TimeSpan.FromDays(1));
        long revision = await member.Store.ReadBarrierAsync();

        for (int poll = 0; poll < 100; poll++)
        {
            await member.PutAsync("unrelated");
            Assert.Null(await member.Store.Queues.TakeAsync("jobs", new WaitOptions { WaitTimeout = TimeSpan.FromMilliseconds(waitMillis) }));
        }

        Assert.Equal(revision + 100, await member.Store.ReadBarrierAsync());
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1001)]
    public void The_status_counts_a_due_item_as_ready_without_a_consumer(int laterItems)
    {
        ManualTime time = new() { Epoch = Start };
        SimulatedMember.Run(1, time, async member =>
        {
            (Queues queues, TimeSpan delay) = (member.Store.Queues, TimeSpan.FromDays(30));
            await Task.WhenAll(Enumerable.Range(0, laterItems).Select(_ => queues.EnqueueAsync("jobs", default, 2 * delay).AsTask()));
            Assert.Equal(0, (await queues.GetStatusAsync("jobs")).Ready);
            Operation preparedEarly = await queues.PrepareEnqueueAsync("jobs", default, delay);
            await queues.EnqueueAsync("jobs", default, delay);
            await queues.ScheduleAsync("jobs", default, Start + delay);
            time.Advance(delay - TimeSpan.FromSeconds(1));
            await member.Store.TransactAsync(Transaction.Always(preparedEarly));
            Assert.Equal(0, (await queues.GetStatusAsync("jobs")).Ready);

            time.Advance(TimeSpan.FromSeconds(3));

            QueueStatus status = await queues.GetStatusAsync("jobs");
            Assert.Equal((2, TimeSpan.FromSeconds(2)), (status.Ready, status.OldestAge));
        });
    }

    // Each range costs etcd time in proportion to the remaining keys, and a filter by revision makes it load them.
    [Long]
    [Fact]
    public void Requeuing_all_dead_letters_reads_them_in_few_ranges() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        TakeOptions once = new() { AttemptsMax = 1 };
        await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => member.Store.Queues.EnqueueAsync("jobs", default).AsTask()));
        await Task.WhenAll(Enumerable.Range(0, 200).Select(async _ => await (await member.Store.Queues.TakeAsync("jobs", once))!.AbandonAsync()));

        Assert.Equal(200, await store.Queues.RequeueDeadLettersAsync("jobs"));

        Assert.Single(store.Calls, "Range");
    });
}
