using RaftKv.Coordination;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Items that crash a replica, hang a handler or cannot be read, in virtual time.</summary>
public sealed class BadItemTests
{
    [Fact, Long]
    public void An_item_that_crashes_its_replica_backs_off_and_is_the_only_dead_letter() => SimulatedMember.Run(async member =>
    {
        (List<long> crashes, List<LineLogger> logs) = ([], []);
        await EnqueueAsync(member.Store, Enumerable.Range(0, 8));
        StartReplica();

        await UntilDrainedAsync(member);

        DeadLetter dead = Assert.Single(await member.Store.Queues.ListDeadLettersAsync(Name).ToListAsync());
        Assert.Equal(("3", 3), (dead.ValueText, crashes.Count));
        Assert.True(crashes[1] - crashes[0] >= 25 && crashes[2] - crashes[1] >= 45, $"It crashed after {string.Join(", ", crashes)} seconds.");
        Assert.Equal(3, logs.SelectMany(static log => log.Lines).Count(line => line.StartsWith($"Item {dead.Id}", StringComparison.Ordinal)));

        void StartReplica()
        {
            InterposedMember process = new(member.Store);
            logs.Add(Start<int>(process, new() { ConcurrencyMax = 8, AttemptsMax = 3 }, async item =>
            {
                await member.SettleAsync();
                if (item.Value == 3)
                {
                    process.Before = static _ => new TaskCompletionSource().Task;
                    crashes.Add(member.Cluster.NowMicros / 1_000_000);
                    StartReplica();
                }
                await member.SettleAsync();
            }));
        }
    });

    [Fact, Long]
    public void A_replica_leaves_unreadable_items_to_a_busy_one_that_can_read_them() => SimulatedMember.Run(3, null, async member =>
    {
        List<int> attempts = [];
        Start<int>(member.Stores[0], new() { AttemptsMax = 3 }, static _ => Task.CompletedTask);
        Start<int>(member.Stores[1], new() { AttemptsMax = 3 }, static _ => Task.CompletedTask);
        Start<decimal>(member.Stores[2], new() { AttemptsMax = 3, ConcurrencyMax = 1 }, item =>
        {
            attempts.Add(item.Attempt);
            return member.SettleAsync();
        });
        await member.SettleAsync();

        await EnqueueAsync(member.Store, ["text"]);
        await EnqueueAsync(member.Store, Enumerable.Repeat(1.5m, 40));
        await UntilDrainedAsync(member);

        Assert.Equal(Enumerable.Repeat(1, 40), attempts);
        DeadLetter dead = Assert.Single(await member.Store.Queues.ListDeadLettersAsync(Name).ToListAsync());
        Assert.Equal(("\"text\"", 3, "JsonException"), (dead.ValueText, dead.Attempts, dead.Reason!.Split(':')[0]));
    });

    [Fact]
    public void An_item_becomes_a_dead_letter_after_the_only_replica_that_can_read_it_has_left() => SimulatedMember.Run(async member =>
    {
        using CancellationTokenSource stop = new();
        QueueHandlerOptions options = new() { AttemptsMax = 1, ConcurrencyMax = 1 };
        Start<decimal>(member.Store, options, static _ => new TaskCompletionSource().Task, stop.Token);
        await EnqueueAsync(member.Store, [1.5m, 2.5m]);
        await member.SettleAsync();
        LineLogger log = Start<int>(member.Store, options, static _ => Task.CompletedTask);
        for (int second = 0; second < 25; second++)
            await member.SettleAsync();
        Assert.Contains("cannot read", Assert.Single(log.Lines), StringComparison.Ordinal);

        stop.Cancel();

        await member.UntilAsync(() => log.Lines.Last().Contains("becomes a dead letter", StringComparison.Ordinal), "the item is a dead letter");
    });

    [Fact]
    public void Retrying_a_running_item_frees_the_slot_of_a_handler_that_ignores_its_token() => SimulatedMember.Run(async member =>
    {
        List<string> started = [];
        await EnqueueAsync(member.Store, [1]);
        Start<int>(member.Store, new() { AttemptsMax = 1, ConcurrencyMax = 1 }, item =>
        {
            started.Add(item.Id);
            return started.Count == 1 ? new TaskCompletionSource().Task : Task.CompletedTask;
        });
        await member.SettleAsync();

        Assert.True(await member.Store.Queues.RetryNowAsync(Name, started[0]));
        await UntilDrainedAsync(member);

        Assert.Equal([started[0], started[0]], started);
    });
}
