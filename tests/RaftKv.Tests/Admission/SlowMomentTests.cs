using RaftKv.Coordination;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/reference/limits.md, "Overload". A cluster that can carry its load refuses nothing.</summary>
public sealed class SlowMomentTests
{
    private static readonly PutOptions Expiring = new() { TimeToLive = TimeSpan.FromHours(1) };

    private readonly AdmissionWorld _world = new();

    [Long]
    [Fact]
    public void A_steady_load_waits_only_for_the_disk_after_its_flushes_become_slow()
    {
        _world.Repeat(200, until: 10, number => _world.Track(_world.Store.PutAsync($"{number}", new byte[15_000])));
        _world.At(1, () => _world.SetFlushSeconds(0.15));
        _world.Run();

        _world.AssertAllSucceeded();
        Assert.InRange(_world.MedianSeconds(from: 2), 0.15, 0.3);
    }

    [Long]
    [Theory, InlineData(0.6), InlineData(0.8)]
    public void The_loads_of_three_members_outlast_suddenly_slower_flushes(double flushSeconds)
    {
        AdmissionWorld world = new(members: 3);
        world.Repeat(200, until: 9, number => world.Track(world.AllStores[number % 3].PutAsync($"{number}", new byte[15_000])));
        world.At(1, () => world.SetFlushSeconds(flushSeconds));
        world.Run();

        world.AssertAllSucceeded();
    }

    // The leader's writes take half as long as the followers', so it keeps its load while they shrink their windows.
    [Long, Slow]
    [Theory, InlineData(0.2, 3), InlineData(0.25, 8), InlineData(0.28, 1)]
    [InlineData(0.45, 5), InlineData(0.4, 6), InlineData(0.5, 7), InlineData(0.55, 3)]
    public void The_loads_of_followers_outlast_gradually_slower_links(double delaySeconds, double rampSeconds)
    {
        AdmissionWorld world = new(members: 3);
        world.Repeat(60, until: 30, number => world.Track(world.AllStores[number % 3].PutAsync($"{number}", new byte[7000])));
        foreach (int step in Enumerable.Range(1, 20))
            world.At(3 + (rampSeconds * step / 20), () => world.SetLinkDelaySeconds(delaySeconds * step / 20));
        world.Run();

        world.AssertAllSucceeded();
        Assert.InRange(world.MedianSeconds(from: 20), 0, 1.05 * 4 * delaySeconds);
    }

    // The overload has left them no steady rate to restore.
    [Long, Slow]
    [Theory, InlineData(0.25), InlineData(0.3), InlineData(0.4), InlineData(0.5)]
    public void Followers_with_a_lasting_backlog_recover_beside_a_busy_leader(double delaySeconds)
    {
        AdmissionWorld world = new(members: 3);
        byte[] value = new byte[3000];
        new Random(1).NextBytes(value);
        world.Repeat(150, until: 50, number => world.Track(world.AllStores[number % 3].PutAsync($"{number}", value)));
        foreach (SimulatedNode node in world.Cluster.Nodes)
        {
            world.At(1, () => node.Conditions.LogBytesPerSecond = 200_000);
            world.At(14, () => node.Conditions.LogBytesPerSecond = null);
        }
        world.At(10, () => world.SetLinkDelaySeconds(delaySeconds));
        world.Run();

        Assert.DoesNotContain(world.Calls, static call => call.StartedAt > 35 && !call.HasSucceeded);
        Assert.InRange(world.MedianSeconds(from: 45), 0, 1.05 * 4 * delaySeconds);
    }

    [Long]
    [Theory, InlineData(9962, 100, 0.004, 0.126), InlineData(3000, 91, 0.008, 0.45)]
    public void An_object_near_its_capacity_outlasts_gradually_slower_flushes(int bytes, int perSecond, double low, double high) =>
        new GeneratedLoad("object", ["object"], bytes, perSecond, BurstCount: 0, "ramp", low, high, Seed: 1).Run(hasAdmission: true)
            .AssertAllSucceeded();

    [Fact]
    public void Plain_and_expiring_puts_outlast_a_stall_of_three_seconds()
    {
        _world.SetFlushSeconds(0.002);
        _world.Repeat(300, until: 5, number => _world.Track(_world.Store.PutAsync($"{number}", new byte[1000], number % 2 == 0 ? Expiring : null)));
        _world.Stall(from: 1, seconds: 3);
        _world.Run();

        _world.AssertAllSucceeded();
    }

    [Fact]
    public void The_error_of_a_retry_that_finds_no_leader_says_that_the_write_may_be_applied()
    {
        AdmissionWorld world = new(members: 3, usesFollower: true);
        foreach (SimulatedNode node in world.Cluster.Nodes.Where(node => node != world.Node))
            node.Pause();
        AdmissionWorld.Call put = world.Track(world.Store.PutAsync("key", "value"));
        world.Run();

        RaftKvException error = Assert.IsType<RaftKvException>(put.Failure);
        Assert.Equal((RaftKvError.NoLeader, WriteOutcome.Unknown), (error.Error, error.Outcome));
        Assert.EndsWith("An earlier attempt may still be applied.", error.Message, StringComparison.Ordinal);
    }

    [Theory, InlineData("expiring put", 2), InlineData("expiring put", 20), InlineData("enqueue", 20), InlineData("command", 20)]
    public void A_step_does_not_wait_for_its_own_call_if_the_caller_suppresses_the_flow_of_its_context(string kind, int count)
    {
        using (ExecutionContext.SuppressFlow())
        {
            for (int number = 0; number < count; number++)
            {
                _ = kind switch
                {
                    "enqueue" => _world.Track(_world.Store.Queues.EnqueueAsync("work", new byte[70_000])),
                    "command" => _world.Track(_world.Object.ExecuteAsync(new CommandLog.Append(number, 70_000))),
                    _ => _world.Track(_world.Store.PutAsync($"{number}", new byte[70_000], Expiring)),
                };
            }
            Assert.True(ExecutionContext.IsFlowSuppressed());
        }
        _world.Run();

        _world.AssertAllSucceeded();
        Assert.InRange(_world.Seconds, 0, 0.5);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_pause_of_the_process_does_not_count_toward_the_wait(bool usesNode)
    {
        foreach (string key in Enumerable.Range(0, 1000).Select(static number => $"{number}"))
        {
            _ = usesNode
                ? _world.Track(_world.ProposeAsync(RaftKv.Transactions.Operation.Put(key, "value")))
                : _world.Track(_world.Store.PutAsync(key, "value"));
        }
        _world.Node.Pause();
        _world.At(6, _world.Node.Resume);
        _world.Run();

        _world.AssertAllSucceeded();
    }

    [Long]
    [Fact]
    public void A_distant_client_learns_the_speed_of_its_cluster_from_error_responses()
    {
        _world.ClientRoundTripSeconds = 0.1;
        for (int lease = 1; lease <= 3000; lease++)
            _world.Track(_world.Client.Leases.RevokeAsync(lease));
        _world.Run();

        Assert.Equal(3000, _world.Calls.Count(
            static call => call.Failure is { Error: RaftKvError.LeaseNotFound }));
        Assert.InRange(_world.Seconds, 0, 1.4);
    }

    [Long]
    [Theory, InlineData(1, false), InlineData(3, false), InlineData(3, true)]
    public void The_first_burst_after_a_start_succeeds_on_slow_disks(int members, bool usesFollower)
    {
        AdmissionWorld world = new(members, usesFollower: usesFollower);
        world.SetFlushSeconds(0.4);
        // A thread that wakes at once flushes the first write alone, and the next writes then wait for two flushes.
        world.Node.Conditions.DiskMicrosMax = 1;
        world.Track(world.Store.PutAsync("first", new byte[100_000]));
        world.Cluster.Run(1000);
        for (int number = 1; number < 200; number++)
            world.Track(world.Store.PutAsync($"{number}", new byte[100_000]));
        world.Run();

        world.AssertAllSucceeded();
        // A real start also waits for the flushes of its election.
        Assert.InRange(world.Seconds, 0, AdmissionWorld.TimeoutSeconds - (3 * 0.4));
    }

    // A new store still flushes its first entries, so the two writes of the first window share the next flush.
    [Long]
    [Theory, InlineData(1, 0.3), InlineData(3, 0.3)]
    public void The_first_burst_succeeds_on_slow_disks_that_are_flushing_an_earlier_entry(int members, double flushedSeconds)
    {
        AdmissionWorld world = new(members);
        world.SetFlushSeconds(0.4);
        world.Track(world.Store.Leases.GrantAsync(TimeSpan.FromHours(1)));
        world.Node.Conditions.DiskMicrosMax = 1;
        world.Cluster.Run((long)(flushedSeconds * 1e6));
        byte[] value = new byte[100_000];
        for (int number = 0; number < 200; number++)
            world.Track(world.Store.PutAsync($"{number}", value));
        world.Run();

        world.AssertAllSucceeded();
    }
}
