using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>When a dated item is due, while replicas have wrong clocks, restart or die. In virtual time.</summary>
public sealed class HandlerClockTests
{
    private const long DayMicros = 86_400_000_000;

    [Theory, Long]
    [InlineData(false, 4, 0)]
    [InlineData(true, 4, 0)]
    [InlineData(false, 9, 10)]
    [InlineData(true, 9, 10)]
    public void A_replica_whose_clock_is_ahead_waits_five_seconds_for_its_peers(bool areKilled, int secondsAlone, int earlyItems) =>
        SimulatedMember.Run(3, null, async member =>
        {
            int handled = 0;
            using CancellationTokenSource stop = new();
            member.Cluster.Nodes[0].Conditions.WallClockAheadMicros = DayMicros;
            InterposedMember[] processes = [.. member.Stores.Select(static store => new InterposedMember(store))];
            foreach (InterposedMember process in processes)
                Start<int>(process, new(), _ => Task.FromResult(++handled), stop.Token);
            await member.SettleAsync();
            for (int i = 0; i < 10; i++)
                await member.Stores[1].Queues.ScheduleAsync(Name, i, TypeOf<int>(), member.Stores[1].TimeProvider.GetUtcNow().AddHours(12));
            await PassAsync(member, seconds: 2);

            if (areKilled)
                Array.ForEach(processes, Kill);
            else
                stop.Cancel();
            await PassAsync(member, seconds: areKilled ? 11 : 1);
            Start<int>(member.Stores[0], new(), _ => Task.FromResult(++handled));
            await PassAsync(member, secondsAlone);
            Start<int>(member.Stores[1], new(), _ => Task.FromResult(++handled));
            await PassAsync(member, seconds: 8);

            Assert.Equal(earlyItems, handled);
        });

    [Theory]
    [InlineData(1, true, 2)]
    [InlineData(3, true, 2)]
    [InlineData(1, false, 7)]
    public void The_clock_of_a_dead_process_holds_no_item_back(int deaths, bool diesFirst, int secondsMax) => SimulatedMember.Run(async member =>
    {
        QueueHandlerOptions options = new() { TimeToLive = TimeSpan.FromSeconds(60) };
        (TimeProvider clock, DateTimeOffset? handledAt) = (member.Store.TimeProvider, null);
        if (!diesFirst)
            Start<int>(member.Store, options, _ => Task.FromResult(handledAt = clock.GetUtcNow()));
        for (int death = 0; death < deaths; death++)
        {
            await member.SettleAsync();
            InterposedMember process = new(member.Store);
            Start<int>(process, options, static _ => Task.CompletedTask);
            await member.SettleAsync();
            Kill(process);
        }
        if (diesFirst)
            Start<int>(member.Store, options, _ => Task.FromResult(handledAt = clock.GetUtcNow()));
        DateTimeOffset due = clock.GetUtcNow().AddSeconds(2);

        await member.Store.Queues.ScheduleAsync(Name, 1, TypeOf<int>(), due);
        await UntilDrainedAsync(member);

        Assert.InRange(handledAt!.Value, due, due.AddSeconds(secondsMax));
    });

    [Fact]
    public void A_fast_clock_does_not_outvote_a_live_peer_and_stops_asking_it() => SimulatedMember.Run(3, null, async member =>
    {
        int handled = 0;
        member.Cluster.Nodes[0].Conditions.WallClockAheadMicros = DayMicros;
        Start<int>(member.Stores[1], new(), _ => Task.FromResult(++handled));
        await member.Stores[1].Queues.ScheduleAsync(Name, 1, TypeOf<int>(), member.Stores[1].TimeProvider.GetUtcNow().AddHours(12));
        await member.SettleAsync();

        Start<int>(member.Stores[0], new(), _ => Task.FromResult(++handled));
        await PassAsync(member, seconds: 2);
        long revision = await member.Store.ReadBarrierAsync();
        await PassAsync(member, seconds: 7);

        Assert.Equal((0, revision), (handled, await member.Store.ReadBarrierAsync()));
    });

    private static void Kill(InterposedMember process) => process.Before = static _ => new TaskCompletionSource().Task;
}
