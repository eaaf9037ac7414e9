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
