using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/internals/admission.md. Compares admission control with its absence, and checks the order, on generated loads.</summary>
public sealed class AdmissionPropertyTests
{
    private const int KeyCount = 6;

    public static TheoryData<string> Writers => ["store", "object", "node", "client"];

    [Long, Slow]
    [Theory]
    [MemberData(nameof(Writers))]
    [InlineData("members")]
    [InlineData(GeneratedLoad.DistantMembers)]
    public void A_load_that_needs_half_the_timeout_without_admission_is_neither_refused_nor_slowed(string writer) =>
        Rounds.Run(10, random => AssertNeitherRefusedNorSlowed(GeneratedLoad.Draw(writer, random)));

    // Only about one generated load in five has a latency at which the window shrinks.
    [Long]
    [Theory]
    [InlineData("store", "ramp", 1)]
    [InlineData("node", "rise", 3)]
    [InlineData("client", "rise", 2)]
    [InlineData("client", "jitter", 1)]
    [InlineData("client", "jitter", 2)]
    [InlineData("members", "ramp", 1)]
    [InlineData("members", "jitter", 3)]
    public void A_steady_load_outlasts_latencies_of_more_than_a_second(string writer, string change, ulong seed) => AssertNeitherRefusedNorSlowed(
        new GeneratedLoad(writer, [writer], ValueBytes: 3000, PerSecond: 130, BurstCount: 0, change, LowSeconds: 0.008, HighSeconds: 0.75, seed));

    // A waiter does not outlast two such round trips, so the window must return before its probe has completed.
    [Long, Slow]
    [Theory]
    [InlineData("client", "ramp", 0.95), InlineData("client", "ramp", 1.15)]
    [InlineData(GeneratedLoad.DistantMembers, "ramp", 0.65), InlineData(GeneratedLoad.DistantMembers, "ramp", 1.15)]
    [InlineData(GeneratedLoad.DistantMembers, "rise", 0.7), InlineData(GeneratedLoad.DistantMembers, "rise", 0.95)]
    public void A_steady_load_outlasts_round_trips_of_up_to_half_the_timeout(string writer, string change, double highSeconds) =>
        AssertNeitherRefusedNorSlowed(
            new GeneratedLoad(writer, [writer], ValueBytes: 1000, PerSecond: 150, BurstCount: 0, change, LowSeconds: 0.008, highSeconds, Seed: 2));

    // These seeds are rare among the generated loads: a call takes 1.5 to 2.3 s without admission. They were found with two round trips a write.
    [Long, Slow]
    [Theory]
    [InlineData(GeneratedLoad.DistantMembers, 7182), InlineData(GeneratedLoad.DistantMembers, 8068), InlineData(GeneratedLoad.DistantMembers, 8116)]
    [InlineData("client", 8337), InlineData("store", 7119), InlineData("object", 8156), InlineData("object", 8290)]
    public void A_load_whose_calls_take_nearly_half_the_timeout_is_neither_refused_nor_slowed(string writer, ulong seed) =>
        AssertNeitherRefusedNorSlowed(GeneratedLoad.Draw(writer, new SplittableRandom(seed)) with { CommitsOnFollowers = false });

    // The window from before the rise holds only half of what this rate needs afterward.
    [Long]
    [Fact]
    public void A_heavy_load_of_a_follower_outlasts_slower_links() => AssertNeitherRefusedNorSlowed(new GeneratedLoad(
        GeneratedLoad.DistantMembers, [GeneratedLoad.DistantMembers], ValueBytes: 30_000, PerSecond: 235, BurstCount: 0, "rise", LowSeconds: 0.001,
        HighSeconds: 0.44, Seed: 3));

    // The burst fills the window at once, so no light load shows the new latency. That latency is also too low to shrink the window.
    [Long]
    [Theory, InlineData(5000, 800), InlineData(900, 1900)]
    public void A_burst_succeeds_if_the_round_trip_rises_as_it_begins(int valueBytes, int burstCount) => AssertNeitherRefusedNorSlowed(
        new GeneratedLoad("client", ["client"], valueBytes, PerSecond: 60, burstCount, "rise", LowSeconds: 0.01, HighSeconds: 0.235, Seed: 2));

    // Each flush takes as long as its whole batch, so the first write of a batch is slow although nothing was ahead of it.
    [Long, Slow]
    [Theory]
    [InlineData("store")]
    [InlineData("node")]
    [InlineData("client")]
    public void A_flood_fills_a_throttled_disk_and_keeps_its_queue_short(string writer) => Rounds.Run(4, random =>
    {
        const int Seconds = 20;
        AdmissionWorld world = new(seed: random.NextUInt64());
        // Like etcd, the server then has no window of its own.
        if (writer == "client")
            world.Store.WriteQueues.Stop();
        byte[] value = new byte[random.Range(4000, 12_000)];
        new Random(1).NextBytes(value);
        int capacity = random.Range(30, 70);
        world.Node.Conditions.LogBytesPerSecond = capacity * value.Length;
        world.SetFlushSeconds(random.Range(1, 20) / 1e3);
        world.Repeat(2 * capacity, Seconds, number => StartWrite(world, writer, number, number, value, default));
        List<AdmissionWorld.Call> grants = [];
        world.Repeat(1, Seconds, _ => grants.Add(world.Track(world.Store.Leases.GrantAsync(TimeSpan.FromHours(1)))));
        world.Run();

        // A grant can wait for one window, and then share its flush with the next.
        Assert.InRange(grants.Max(static grant => grant.Seconds), 0, 1.5);
        Assert.DoesNotContain(world.Calls, static call => call.Failure is { Outcome: WriteOutcome.Unknown });
        int successes = world.Calls.Except(grants).Count(static call => call.HasSucceeded && call.StartedAt + call.Seconds < Seconds);
        Assert.InRange(successes, 0.8 * capacity * Seconds, capacity * Seconds);
    });

    // While the other members' queues drain, even two writes are slow, as if the latency had risen.
    [Long, Slow]
    [Fact]
    public void Locks_and_the_leader_outlast_links_that_narrow_far_below_a_steady_load() => Rounds.Run(6, random =>
    {
        AdmissionWorld world = new(members: 3, seed: random.NextUInt64());
        byte[] value = new byte[random.Range(2000, 8000)];
        new Random(1).NextBytes(value);
        int perSecond = random.Range(60, 180);
        long bytesPerSecond = 10L * perSecond * value.Length / random.Range(25, 36);
        LockHandle[] locks = world.AcquireLockOnEachMember();
        Term term = world.Node.Requests!.Status.Raft.Term;
        world.Repeat(perSecond, until: 16, number => world.Track(world.AllStores[number % 3].PutAsync($"{number}", value)));
        world.At(3, () => world.SetLinkBytesPerSecond(bytesPerSecond));
        world.Run();

        Assert.All(locks, static held => Assert.True(held.IsHeld));
        Assert.Equal(term, world.Node.Requests!.Status.Raft.Term);
    });

    // The first slow writes look like a higher base latency. Neither an assumed bandwidth nor the flood's own rate may then enlarge the windows.
    [Long]
    [Theory, InlineData(200_000, 4800, 100), InlineData(140_000, 6500, 70), InlineData(350_000, 7000, 145)]
    public void Locks_outlast_three_floods_on_narrow_links_whose_delay_rises(int bytesPerSecond, int valueBytes, int perSecond)
    {
        AdmissionWorld world = new(members: 3);
        byte[] value = new byte[valueBytes];
        new Random(1).NextBytes(value);
        LockHandle[] locks = world.AcquireLockOnEachMember();
        world.SetLinkBytesPerSecond(bytesPerSecond);
        world.Repeat(perSecond / 10.0, until: 3, Put);
        world.At(3, () => world.SetLinkDelaySeconds(0.115));
        world.At(3, () => world.Repeat(perSecond, until: 16, Put));
        world.Run();

        Assert.All(locks, static held => Assert.True(held.IsHeld));

        void Put(int number) => world.Track(world.AllStores[number % 3].PutAsync($"{number}", value));
    }

    [Long, Slow]
    [Theory, InlineData(260_000, 6700, 3, true), InlineData(400_000, 8000, 2.5, true)]
    [InlineData(370_000, 6000, 2, false), InlineData(320_000, 6000, 4, false)]
    public void Three_floods_on_narrow_links_leave_no_outcome_unknown(int bytesPerSecond, int valueBytes, double excess, bool hasUrgentConnections)
    {
        AdmissionWorld world = new(members: 3, commitsOnFollowers: hasUrgentConnections);
        if (!hasUrgentConnections)
            world.BreakUrgentConnections();

        Assert.Equal(0, FloodAndCountUnknown(world, bytesPerSecond, valueBytes, excess));
    }

    // A follower's first writes do not wait for its acknowledgements, so they hide the queue on its uplink, and its window grows further.
    [Long, Slow]
    [Theory, InlineData(370_000, 6000, 2), InlineData(320_000, 6000, 4)]
    public void Three_floods_without_urgent_connections_leave_few_outcomes_unknown(int bytesPerSecond, int valueBytes, double excess)
    {
        AdmissionWorld world = new(members: 3);
        world.BreakUrgentConnections();

        Assert.InRange(FloodAndCountUnknown(world, bytesPerSecond, valueBytes, excess), 0, world.Calls.Count / 100);
    }

    // The writes that were in flight need more than a timeout. Until they have drained, each further write only adds an unknown outcome.
    [Long]
    [Theory, InlineData(5, 12, true), InlineData(6, 28, true), InlineData(7, 32, true), InlineData(10, 24, false), InlineData(10, 24, true)]
    public void Writes_succeed_again_after_the_links_have_narrowed_far_below_a_steady_load(int excess, double recoveredAt, bool commitsOnFollowers)
    {
        AdmissionWorld world = new(members: 3, commitsOnFollowers: commitsOnFollowers);
        byte[] value = new byte[4000];
        new Random(1).NextBytes(value);
        world.Repeat(75, until: 48, number => world.Track(world.AllStores[number % 3].PutAsync($"{number}", value)));
        world.At(3, () => world.SetLinkBytesPerSecond(75 * value.Length / excess));
        world.Run();

        int successes = world.Calls.Count(call => call.StartedAt >= recoveredAt && call.HasSucceeded);
        Assert.InRange(successes / (75.0 / excess * (48 - recoveredAt)), 0.6, 1.1);
    }

    // If admitted commands became too old while they wait for the previous batch, each batch would hold only one or two.
    [Long]
    [Theory, InlineData(0.15), InlineData(0.2)]
    public void An_object_that_its_latency_overloads_keeps_sending_many_commands_in_a_batch(double delaySeconds)
    {
        AdmissionWorld world = new(members: 3, usesFollower: true, commitsOnFollowers: false);
        world.Track(world.Object.ExecuteAsync(new CommandLog.Append(0)));
        world.Run();
        world.SetLinkDelaySeconds(delaySeconds);
        world.Repeat(100, until: 25, number => world.Track(world.Object.ExecuteAsync(new CommandLog.Append(number, PaddingBytes: 3000))));
        world.Run();

        double batchCount = 15 / (4 * delaySeconds);
        Assert.InRange(world.Calls.Count(static call => call.HasSucceeded && call.StartedAt > 10) / batchCount, 8, 44);
    }

    // The oldest waiter has only a fifth of the timeout left, so no write completes and shows the new latency. An object is
    // overloaded only by that latency, because it sends one batch at a time.
    [Long]
    [Theory]
    [InlineData("store", 1.6, 60), InlineData("store", 2.3, 60), InlineData("node", 1.6, 60), InlineData("client", 1.6, 60)]
    [InlineData("object", 2.0, 100), InlineData("object", 2.3, 60)]
    public void A_backlog_does_not_keep_timing_out_after_the_latency_has_risen(string writer, double latencySeconds, int perSecond)
    {
        AdmissionWorld world = new(members: 3, usesFollower: true);
        if (writer == "client")
            world.Store.WriteQueues.Stop();
        byte[] value = new byte[3000];
        new Random(1).NextBytes(value);
        world.Repeat(perSecond, until: 35, number => StartWrite(world, writer, number, number, value, default));
        foreach (SimulatedNode node in world.Cluster.Nodes)
        {
            world.At(1, () => node.Conditions.LogBytesPerSecond = 60_000);
            world.At(12, () => node.Conditions.LogBytesPerSecond = null);
        }
        // A follower's write passes four links, and an object's command takes two writes.
        world.At(12, () => world.SetLinkDelaySeconds(latencySeconds / (writer == "object" ? 8 : 4)));
        world.Run();

        AdmissionWorld.Call[] lateCalls = [.. world.Calls.Where(static call => call.StartedAt > 18)];
        Assert.Equal(0, lateCalls.Count(static call => call.Failure is { Outcome: WriteOutcome.Unknown }));
        Assert.Contains(lateCalls, static call => call.HasSucceeded);
    }

    // A few small writes cannot have caused the timeouts, so they must not be refused as overload.
    [Theory]
    [MemberData(nameof(Writers))]
    public void A_light_load_is_not_refused_during_a_stall_that_outlasts_the_timeout(string writer)
    {
        const double StallEndsAt = 14.5;
        AdmissionWorld world = RunThroughStall(writer, perSecond: 1, until: 18, StallEndsAt);

        Assert.Contains(world.Calls, static call => !call.HasSucceeded);
        Assert.DoesNotContain(world.Calls, static call => call.Failure is { Error: RaftKvError.Busy });
        Assert.DoesNotContain(world.Calls, static call => call.StartedAt + AdmissionWorld.TimeoutSeconds > StallEndsAt && !call.HasSucceeded);
    }

    // The writes that time out in a stall say nothing about the latency after it. A client cannot tell a stall from a higher latency.
    [Theory, InlineData("store"), InlineData("object"), InlineData("node")]
    public void A_stall_that_outlasts_the_timeout_does_not_shorten_the_wait(string writer)
    {
        const double StallEndsAt = 14.5;
        AdmissionWorld world = RunThroughStall(writer, perSecond: 100, until: 15, StallEndsAt);

        Assert.InRange(StallEndsAt - world.Calls.Last(static call => !call.HasSucceeded).StartedAt, 3.8, AdmissionWorld.TimeoutSeconds);
    }

    // An object sends one batch at a time, so its commands can become late although the store admits each batch at once.
    [Long]
    [Theory, InlineData(0.3), InlineData(0.5), InlineData(0.7), InlineData(0.9)]
    public void An_object_refuses_a_late_command_instead_of_leaving_its_outcome_unknown(double flushSeconds)
    {
        AdmissionWorld world = new();
        world.Track(world.Object.ExecuteAsync(new CommandLog.Append(0)));
        world.Run();
        world.SetFlushSeconds(flushSeconds);
        world.Repeat(80, until: 6, number => world.Track(world.Object.ExecuteAsync(new CommandLog.Append(number, PaddingBytes: 12_000))));
        world.Run();

        Assert.Contains(world.Calls, static call => call.Failure is { Error: RaftKvError.Busy });
        Assert.DoesNotContain(world.Calls, static call => call.Failure is { Outcome: WriteOutcome.Unknown });
    }

    [Long, Slow]
    [Theory]
    [MemberData(nameof(Writers))]
    public void Writes_to_the_same_keys_take_effect_in_the_order_of_their_calls(string writer) => Rounds.Run(5, random =>
    {
        AdmissionWorld world = new(seed: random.NextUInt64());
        // A client promises only the order of sending, and it sends a write again that its server has refused.
        if (writer == "client")
            world.Store.WriteQueues.Stop();
        using CancellationTokenSource worker = new();
        world.Node.Conditions.LogBytesPerSecond = random.Range(100_000, 300_000);
        byte[] value = new byte[8000];
        new Random(1).NextBytes(value);
        Dictionary<AdmissionWorld.Call, int> keys = new(ReferenceEqualityComparer.Instance);
        world.Repeat(random.Range(40, 90), until: 10, number =>
        {
            CancellationToken token = random.Chance(0.9) ? world.TokenCanceledAfter(1) : random.Chance(0.8) ? worker.Token : default;
            int key = random.Chance(0.4) ? random.Next(KeyCount) : KeyCount + number;
            keys[StartWrite(world, writer, number, key, random.Chance(0.15) ? null : value, token)] = key;
        });
        world.Stall(from: random.Next(8000) / 1e3, seconds: random.Next(2000) / 1e3);
        double interruptedAt = random.Next(9000) / 1e3;
        world.At(interruptedAt, world.Node.Pause);
        // A client retries after a restart, and an object would have to be opened again.
        world.At(interruptedAt + (random.Next(1500) / 1e3), writer is "store" or "node" && random.Chance(0.4) ? world.Restart : world.Node.Resume);
        world.Run();

        Assert.Contains(world.Calls, static call => call.HasSucceeded);
        IEnumerable<long[]> sequences = writer == "object"
            ? [world.Await(world.Object.QueryAsync(static log => log.Numbers.Select(static number => (long)number).ToArray()))]
            : world.Calls.Where(static call => call.HasSucceeded).GroupBy(call => writer == "node" ? 0 : keys[call])
                .Select(static calls => calls.Select(PositionOf).ToArray());
        Assert.All(sequences, static positions => Assert.Equal(positions.Order(), positions));
    });

    private static void AssertNeitherRefusedNorSlowed(GeneratedLoad load)
    {
        AdmissionWorld unlimited = load.Run(hasAdmission: false);
        // An easier load replaces one that the cluster cannot carry, so that every round checks something.
        while (unlimited.Calls.Exists(static call => !call.HasSucceeded || call.Seconds > AdmissionWorld.TimeoutSeconds / 2))
            unlimited = (load = load.Eased()).Run(hasAdmission: false);

        AdmissionWorld limited = load.Run(hasAdmission: true);

        limited.AssertAllSucceeded($"{load}");
        double ratio = limited.MedianSeconds(load.SettledAt) / unlimited.MedianSeconds(load.SettledAt);
        Assert.True(ratio <= 1.5, $"The median is {ratio:0.00} times as long. {load}");
    }

    private static int FloodAndCountUnknown(AdmissionWorld world, int bytesPerSecond, int valueBytes, double excess)
    {
        byte[] value = new byte[valueBytes];
        new Random(1).NextBytes(value);
        double perSecond = excess * bytesPerSecond / valueBytes;
        world.SetLinkBytesPerSecond(bytesPerSecond);
        world.Repeat(perSecond / 10, until: 3, Put);
        world.At(3, () => world.Repeat(perSecond, until: 20, Put));
        world.Run();

        Assert.Contains(world.Calls, static call => call is { StartedAt: > 15, HasSucceeded: true });
        return world.Calls.Count(static call => call.Failure is { Outcome: WriteOutcome.Unknown });

        void Put(int number) => world.Track(world.AllStores[number % 3].PutAsync($"{number}", value));
    }

    private static AdmissionWorld RunThroughStall(string writer, double perSecond, double until, double stallEndsAt)
    {
        AdmissionWorld world = new();
        world.Repeat(perSecond, until, number => StartWrite(world, writer, number, number, new byte[10], default));
        world.Stall(from: 1.5, seconds: stallEndsAt - 1.5);
        world.Run();
        return world;
    }

    private static AdmissionWorld.Call StartWrite(AdmissionWorld world, string writer, int number, int key, byte[]? value, CancellationToken token)
    {
        IKeyValueStore store = writer == "client" ? world.Client : world.Store;
        return writer switch
        {
            "object" => world.Track(world.Object.ExecuteAsync(new CommandLog.Append(number, value?.Length ?? 0), token)),
            "node" => world.Track(world.ProposeAsync(Operation.Put(KeyRange.ToUtf8($"{key}"), value), token)),
            _ when value is null => world.Track(store.DeleteAsync(KeyRange.Prefix($"{key}/"), token)),
            _ => world.Track(store.PutAsync($"{key}/body", value, token)),
        };
    }

    // A deletion of nothing has the revision of the write before it, so it sorts after a put with the same revision.
    private static long PositionOf(AdmissionWorld.Call call) => call.Task switch
    {
        Task<PutResult> put => 2 * put.Result.Revision,
        Task<DeleteResult> delete => (2 * delete.Result.Revision) + 1,
        _ => ((Task<Node.CommandResult>)call.Task).Result.Position.Index.Value,
    };
}
