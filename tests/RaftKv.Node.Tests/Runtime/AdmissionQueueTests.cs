using RaftKv.Node.Limits;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/admission.md. The rates are those of a model in virtual time.</summary>
public sealed class AdmissionQueueTests
{
    [Theory]
    [InlineData(50_000, 250, 0.002, 0)]
    [InlineData(50_000, 250, 0.002, 1)]
    [InlineData(50_000, 250, 0.15, 0)]
    [InlineData(50_000, 250, 0.15, 1)]
    [InlineData(50_000, 25, 0.002, 1)]
    [InlineData(1_500_000, 8, 0.002, 0)]
    [InlineData(50, 100, 0.002, 0)]
    public void A_flood_fills_the_link_and_every_write_that_is_sent_ends_in_time(int bytes, double capacity, double latency, double patience)
    {
        BottleneckModel model = new() { BytesPerSecond = bytes * capacity, LatencySeconds = latency };
        model.Flood(model.AddWriter(), bytes, 2 * capacity, from: 0, until: 15, patience);
        model.Run();

        // Nothing overtakes in the first five seconds of a backlog.
        double from = patience > 0 ? 6 : 0;
        int usefulCount = model.Calls.Count(call => call is { IsUseful: true, EndedAt: < 15 } && call.EndedAt >= from);
        Assert.InRange(usefulCount / ((15 - from) * capacity), patience > 0 ? 0.8 : 0.9, 1.01);
        Assert.InRange(model.Calls.Max(static call => call.EndedAt - call.StartedAt), 0, BottleneckModel.TimeoutSeconds);
        Assert.InRange(model.LinkDelaySecondsMax, 0, 1);
        Assert.All(model.Calls.Where(static call => call.SentAs is null), call => Assert.True(patience > 0
            ? call.Failure is OperationCanceledException
            : call.Failure is RaftKvException { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied }));
    }

    // The model's members cannot measure their links' queues. Their first windows together would take longer than the timeout.
    [Theory, InlineData(1000, 8), InlineData(500, 8), InlineData(2000, 10)]
    public void Members_keep_a_useful_rate_on_a_link_that_has_become_too_narrow_for_their_first_windows(int bytes, int excess)
    {
        BottleneckModel model = new() { HasTimeouts = true };
        for (int member = 0; member < 3; member++)
            model.Flood(model.AddWriter(isLeader: member == 0), bytes, perSecond: 25, from: 0, until: 60);
        model.At(3, () => model.BytesPerSecond = 75.0 * bytes / excess);
        model.Run();

        Assert.InRange(model.Calls.Count(static call => call is { IsUseful: true, StartedAt: >= 30 }) / (30 * 75.0 / excess), 0.5, 1.1);
    }

    [Theory]
    [InlineData(250, 0, 0, 0.2)]
    [InlineData(250, 1, 0, 0.2)]
    [InlineData(250, 1, 2, 0.2)]
    [InlineData(25, 1, 0, 0.05)]
    public void Three_flooding_members_each_get_a_share_whichever_begins(double capacity, double stagger, int leader, double shareMin)
    {
        BottleneckModel model = new() { BytesPerSecond = 50_000 * capacity };
        AdmissionQueue[] writers = [.. Enumerable.Range(0, 3).Select(i => model.AddWriter(isLeader: i == leader))];
        foreach ((int i, AdmissionQueue writer) in writers.Index())
        {
            model.At(i * 0.1, () => _ = model.WriteAsync(writer, 10));
            model.Flood(writer, 50_000, 1.2 * capacity, from: 1 + (i * stagger), until: 17);
        }
        model.Run();

        Assert.All(writers, writer => Assert.InRange(
            model.Calls.Count(call => call.Writer == writer && call is { IsUseful: true, EndedAt: > 12 and < 17 }) / (5 * capacity), shareMin, 1));
    }

    [Theory]
    [InlineData(0.002, 0, 2000)]
    [InlineData(0.15, 0, 400)]
    [InlineData(0.3, 0, 200)]
    [InlineData(0.002, 0.25, 120)]
    [InlineData(0.002, 1, 3)]
    public void A_burst_from_idle_succeeds_if_the_largest_window_would_complete_it_in_half_the_timeout(double latency, double flush, int megabytes)
    {
        BottleneckModel model = new() { LatencySeconds = latency, FlushSeconds = flush };
        AdmissionQueue writer = model.AddWriter();
        model.Flood(writer, 10, perSecond: 0.2, from: 0, until: 10);
        for (int i = 0; i < 10 * megabytes; i++)
            model.At(60, () => _ = model.WriteAsync(writer, 100_000));
        model.Run();

        Assert.Equal(model.Calls.Count, model.Calls.Count(static call => call.IsUseful));
    }

    [Theory]
    [InlineData(0.15)]
    [InlineData(0.6)]
    [InlineData(1.5)]
    public void A_higher_latency_alone_makes_no_caller_wait(double latency)
    {
        BottleneckModel model = new() { LatencySeconds = 0.02 };
        AdmissionQueue writer = model.AddWriter();
        for (int i = 0; i < 200; i++)
            _ = RepeatAsync();
        model.At(0.5, () => model.LatencySeconds = latency);
        model.Run();

        Assert.InRange(model.Calls.Where(static call => call.StartedAt > 8).Max(static call => call.EndedAt - call.StartedAt), 0, 1.05 * latency);

        async Task RepeatAsync()
        {
            while (model.Seconds < 12)
                await model.WriteAsync(writer, 10_000).InPlace();
        }
    }

    [Fact]
    public void Writes_that_have_waited_for_an_election_are_still_sent()
    {
        BottleneckModel model = new() { LatencySeconds = 3 };
        AdmissionQueue writer = model.AddWriter();
        for (int i = 0; i < 2000; i++)
            _ = model.WriteAsync(writer, 1000);
        model.At(1, () => model.LatencySeconds = 0.01);
        model.Run();

        Assert.Equal(model.Calls.Count, model.Calls.Count(static call => call.IsUseful));
    }

    [Fact]
    public void The_first_bursts_of_three_members_do_not_overrun_a_slow_state_machine()
    {
        BottleneckModel model = new() { BytesPerSecond = 200, LatencySeconds = 0.3 };
        for (int member = 0; member < 3; member++)
            model.Flood(model.AddWriter(isLeader: member == 0, runsApplicationCommands: true), 1, perSecond: 100_000, from: 0, until: 0.015);
        model.Run();

        Assert.InRange(model.Calls.Count(static call => call.IsUseful), 500, 1000);
        Assert.DoesNotContain(model.Calls, static call => call is { SentAs: not null, IsUseful: false });
    }

    [Theory, InlineData(2000, 0.03), InlineData(2500, 0.02)]
    public void A_flood_from_a_follower_keeps_a_fast_link_busy(double capacity, double latency)
    {
        BottleneckModel model = new() { BytesPerSecond = 50_000 * capacity, LatencySeconds = latency };
        model.Flood(model.AddWriter(isLeader: false), 50_000, 2 * capacity, from: 0, until: 10);
        model.Run();

        Assert.InRange(model.Calls.Count(static call => call is { IsUseful: true, EndedAt: > 2 and < 10 }) / (8 * capacity), 0.97, 1.03);
    }

    [Fact]
    public void An_import_on_a_fast_link_keeps_few_megabytes_in_flight()
    {
        BottleneckModel model = new() { BytesPerSecond = 20_000_000 };
        model.Flood(model.AddWriter(), 10_000, perSecond: 7000, from: 0, until: 1);
        model.Run();

        Assert.All(model.Calls, static call => Assert.True(call.IsUseful));
        Assert.InRange(model.Seconds, 3.5, 3.5 / 0.9);
        double flightSecondsMax = model.Calls.Where(static call => call.SentAt > 1).Max(static call => call.EndedAt - call.SentAt);
        Assert.InRange(flightSecondsMax * model.BytesPerSecond, 0, 4_000_000);
    }

    [Fact]
    public void The_window_shrinks_when_the_link_narrows()
    {
        BottleneckModel model = new() { BytesPerSecond = 12_500_000 };
        model.Flood(model.AddWriter(), 50_000, 300, from: 0, until: 22);
        model.At(10, () => model.BytesPerSecond /= 25);
        model.Run();

        Assert.DoesNotContain(model.Calls, static call => call is { StartedAt: > 13, SentAs: not null, IsUseful: false });
        Assert.InRange(model.Calls.Count(static call => call is { EndedAt: > 17 and < 22, IsUseful: true }), 45, 51);
    }

    // A follower's responses wait behind the others' bursts, which looks like a slow flush.
    [Theory]
    [InlineData(3, 3), InlineData(5, 1.8), InlineData(5, 2.2), InlineData(7, 1.8), InlineData(7, 2.2)]
    public void Members_do_not_restore_a_steady_load_that_a_narrowed_link_cannot_carry(int memberCount, double excess)
    {
        BottleneckModel model = new();
        for (int member = 0; member < memberCount; member++)
            model.Flood(model.AddWriter(isLeader: member == 0), 5000, 350.0 / memberCount, from: member * 0.003, until: 20);
        model.At(3, () => model.BytesPerSecond = 350 * 5000 / excess);
        model.Run();

        // The writes that were admitted before the first slow one completed take longer by the same factor.
        Assert.InRange(model.LinkDelaySecondsMax, 0, excess);
        Assert.DoesNotContain(model.Calls, static call => call is { SentAs: not null, IsUseful: false });
    }

    // A restored window holds five seconds of the steady load, so it never fills while timeouts make room. A flush time groups the responses, as
    // TCP does, and some seconds of another writer's backlog delay the first write after a cut.
    [Theory]
    [InlineData(false, 3, 3, 0, 0), InlineData(false, 3, 4.5, 0.3, 0), InlineData(false, 1, 3, 0.6, 0)]
    [InlineData(true, 3, 3, 0.1, 0), InlineData(true, 1, 3, 0.6, 0), InlineData(true, 1, 2, 0, 6)]
    public void Few_writes_time_out_long_after_the_link_has_narrowed(bool areClients, int writerCount, double excess, double flush, int backlog)
    {
        BottleneckModel model = NarrowLinkUnderSteadyLoad(areClients, writerCount, bytes: 10_000, perSecond: 30, excess, flush);
        if (backlog > 0)
            model.At(4, () => _ = model.WriteAsync(model.AddWriter(), (int)(backlog * model.BytesPerSecond)));
        model.Run();

        BottleneckModel.Call[] lateCalls = [.. model.Calls.Where(static call => call.StartedAt > 20)];
        Assert.InRange(lateCalls.Count(static call => call is { SentAs: not null, IsUseful: false }), 0, lateCalls.Length / 10);
        Assert.Contains(lateCalls, static call => call.IsUseful);
    }

    [Theory]
    [InlineData(false, 2, 13_000, 175, 1.9, 0.2), InlineData(false, 5, 39_000, 45, 2.5, 0), InlineData(false, 1, 7000, 185, 2.5, 0.5)]
    [InlineData(false, 2, 46_000, 154, 2.7, 0.2), InlineData(true, 14, 41_000, 153, 2.9, 0), InlineData(true, 7, 46_000, 74, 3, 0)]
    public void No_write_times_out_once_the_queue_of_a_narrowed_link_has_drained(
        bool areClients, int writerCount, int bytes, double perSecond, double excess, double flush)
    {
        BottleneckModel model = NarrowLinkUnderSteadyLoad(areClients, writerCount, bytes, perSecond, excess, flush);
        model.Run();

        Assert.DoesNotContain(model.Calls, static call => call is { StartedAt: > 10, SentAs: not null, IsUseful: false });
        Assert.Contains(model.Calls, static call => call is { StartedAt: > 10, IsUseful: true });
    }

    [Fact]
    public void A_burst_after_a_pause_does_not_overrun_a_link_that_has_narrowed_meanwhile()
    {
        BottleneckModel model = new() { BytesPerSecond = 50e6, LatencySeconds = 0.02 };
        AdmissionQueue writer = model.AddWriter();
        model.Flood(writer, 20_000, perSecond: 1000, from: 0, until: 3);
        model.At(10, () => model.BytesPerSecond = 500_000);
        model.Flood(writer, 20_000, perSecond: 5000, from: 11, until: 11.2);
        model.Run();

        Assert.DoesNotContain(model.Calls, static call => call is { SentAs: not null, IsUseful: false });
        Assert.Contains(model.Calls, static call => call is { StartedAt: > 10, IsUseful: true });
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Under_a_flood_releases_succeed_and_overtake_no_earlier_write(double patience)
    {
        BottleneckModel model = new() { BytesPerSecond = 2_500_000 };
        AdmissionQueue writer = model.AddWriter();
        model.Flood(writer, 50_000, 250, from: 0, until: 10, patience);
        List<BottleneckModel.Call> releases = [];
        for (int i = 0; i < 50; i++)
            model.At(i * 0.2, () => _ = ReleaseAsync());
        model.Run();

        Assert.Equal(50, releases.Count(static release => release.IsUseful));
        Assert.All(releases, release =>
            Assert.DoesNotContain(model.Calls, call => call.StartedAt < release.StartedAt && call.SentAs > release.SentAs));

        async Task ReleaseAsync() => releases.Add(await model.WriteAsync(writer, 100, AdmissionKind.Release, patience: 5).InPlace());
    }

    [Theory]
    [InlineData(1, 1e6, 0.002)]
    [InlineData(1, 12.5e6, 0.3)]
    [InlineData(3, 12.5e6, 0.002)]
    [InlineData(3, 12.5e6, 0.1)]
    [InlineData(16, 12.5e6, 0.002)]
    public void Floods_delay_the_link_by_less_than_a_second_also_with_a_long_timeout(int writerCount, double bytesPerSecond, double latency)
    {
        BottleneckModel model = new() { BytesPerSecond = bytesPerSecond, LatencySeconds = latency, RequestTimeoutSeconds = 60 };
        for (int i = 0; i < writerCount; i++)
            model.Flood(model.AddWriter(), 50_000, 3 * bytesPerSecond / 50_000 / writerCount, from: i, until: 40);
        model.Run();

        Assert.InRange(model.LinkDelaySecondsMax, 0, 1);
    }

    [Theory]
    [InlineData(0.15, 0)]
    [InlineData(0.6, 0)]
    [InlineData(0.22, 5)]
    [InlineData(0.35, 5)]
    [InlineData(0.6, 5)]
    public void The_steady_loads_of_three_members_outlast_slower_flushes(double flush, double rampSeconds)
    {
        BottleneckModel model = new() { FlushSeconds = 0.005 };
        for (int member = 0; member < 3; member++)
            model.Flood(model.AddWriter(), 15_000, 70, from: member * 0.004, until: 20);
        foreach (double share in Enumerable.Range(1, 50).Select(static step => step / 50.0))
            model.At(2 + (share * rampSeconds), () => model.FlushSeconds = share * flush);
        model.Run();

        Assert.Equal(model.Calls.Count, model.Calls.Count(static call => call.IsUseful));
        Assert.InRange(model.Calls.Where(static call => call.StartedAt > 12).Average(static call => call.EndedAt - call.StartedAt), 0, 2 * flush);
    }

    [Theory, InlineData(12_500_000, 2000, 200), InlineData(7_200_000, 500, 300), InlineData(9_600_000, 1000, 300)]
    public void A_follower_with_a_light_load_is_served_while_the_leader_floods(double bytesPerSecond, int bytes, double perSecond)
    {
        BottleneckModel model = new() { BytesPerSecond = bytesPerSecond };
        AdmissionQueue follower = model.AddWriter(isLeader: false);
        model.Flood(follower, bytes, perSecond, from: 0, until: 15);
        model.Flood(model.AddWriter(), 50_000, 4 * bytesPerSecond / 50_000, from: 1, until: 15);
        model.Run();

        Assert.DoesNotContain(model.Calls, call => call.Writer == follower && !call.IsUseful);
    }

    [Fact]
    public void A_write_that_passes_earlier_ones_does_not_grow_the_window_by_their_bytes()
    {
        AdmissionWindow window = new(TimeSpan.FromSeconds(10), bytesMax: 1 << 30);
        AdmissionSample last = window.OnAdmitted(12_000, new ObservedLoad(TimeSpan.Zero, InFlightBytes: 240_000, ClusterBytes: 0), TimeSpan.Zero);

        window.OnCompleted(last, new ObservedLoad(TimeSpan.FromMilliseconds(50), 228_000, ClusterBytes: 12_000), isLastingBacklog: false);

        Assert.InRange(window.Bytes, 12_000, 240_000);
    }

    [Theory]
    [InlineData(3.5, false)]
    [InlineData(1, true)]
    public void A_timeout_shrinks_the_window_only_if_the_write_was_mostly_in_flight(double waitSeconds, bool shrinks)
    {
        AdmissionWindow window = new(TimeSpan.FromSeconds(5), bytesMax: 1 << 30);
        long bytes = window.Bytes;
        AdmissionSample write = window.OnAdmitted(bytes, new ObservedLoad(TimeSpan.Zero, bytes, ClusterBytes: 0), TimeSpan.FromSeconds(waitSeconds));

        window.OnFailed(write, new ObservedLoad(TimeSpan.FromSeconds(5 - waitSeconds), InFlightBytes: 0, ClusterBytes: 0), isLastingBacklog: false);

        Assert.Equal(shrinks, window.Bytes < bytes);
    }

    [Theory]
    [InlineData(true, "none", false), InlineData(true, "earlier", true), InlineData(true, "later", true)]
    [InlineData(false, "none", false), InlineData(false, "earlier", true), InlineData(false, "later", false)]
    public void A_timeout_shrinks_a_window_with_room_unless_the_cluster_stalls_or_the_write_is_lost(bool isMember, string completed, bool shrinks)
    {
        AdmissionWindow window = new(TimeSpan.FromSeconds(5), bytesMax: 1 << 30) { IsLeader = isMember ? static () => true : null };
        AdmissionSample first = window.OnAdmitted(1000, Load(millis: 0, inFlightBytes: 1000, clusterBytes: 0), TimeSpan.Zero);
        AdmissionSample second = window.OnAdmitted(1000, Load(millis: 10, inFlightBytes: 2000, clusterBytes: 0), TimeSpan.Zero);
        if (completed != "none")
            window.OnCompleted(completed == "earlier" ? first : second, Load(millis: 100, 1000, clusterBytes: 1000), isLastingBacklog: false);
        long bytes = window.Bytes;

        window.OnFailed(completed == "earlier" ? second : first, Load(millis: 5000, 0, completed == "none" ? 0 : 1000), isLastingBacklog: false);

        Assert.Equal(shrinks, window.Bytes < bytes);

        static ObservedLoad Load(int millis, long inFlightBytes, long clusterBytes) =>
            new(TimeSpan.FromMilliseconds(millis), inFlightBytes, clusterBytes);
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(20, false)]
    public void A_slow_write_suggests_a_large_window_only_at_a_start(int earlierWrites, bool isLarge)
    {
        const int Bytes = 4000;
        AdmissionWindow window = new(TimeSpan.FromSeconds(5), bytesMax: 1 << 30);
        for (int number = 0; number <= earlierWrites; number++)
        {
            TimeSpan now = TimeSpan.FromSeconds(number), latency = TimeSpan.FromMilliseconds(number < earlierWrites ? 50 : 600);
            AdmissionSample write = window.OnAdmitted(Bytes, new ObservedLoad(now, Bytes, number * Bytes), TimeSpan.Zero);
            window.OnCompleted(write, new ObservedLoad(now + latency, InFlightBytes: 0, (number + 1) * Bytes), isLastingBacklog: false);
            window.Observe(new ObservedLoad(now + latency + TimeSpan.FromMilliseconds(100), InFlightBytes: 0, (number + 1) * Bytes));
        }

        Assert.Equal(isLarge, window.Bytes > 500_000);
    }

    [Fact]
    public void Nothing_overtakes_in_a_short_backlog_although_many_callers_give_up()
    {
        BottleneckModel model = new() { BytesPerSecond = 2_500_000 };
        model.Flood(model.AddWriter(), 50_000, 250, from: 0, until: 3.9, patience: 1);
        model.Run();

        long?[] sent = [.. model.Calls.Select(static call => call.SentAs).Where(static order => order is not null)];
        Assert.InRange(sent.Length, 200, model.Calls.Count / 2);
        Assert.Equal(sent.Order(), sent);
    }

    [Fact]
    public void Callers_with_tokens_keep_their_order_while_none_gives_up()
    {
        BottleneckModel model = new() { BytesPerSecond = 2_500_000 };
        model.Flood(model.AddWriter(), 50_000, 100, from: 0, until: 12, patience: 60);
        model.Run();

        long?[] sent = [.. model.Calls.Select(static call => call.SentAs).Where(static order => order is not null)];
        Assert.InRange(sent.Length, 600, model.Calls.Count - 1);
        Assert.Equal(sent.Order(), sent);
    }

    [Fact]
    public void Held_writes_leave_the_window_and_use_the_memory_for_waiters()
    {
        AdmissionQueue writer = new BottleneckModel().AddWriter(waitingBytesMax: 10 * (100_000 + AdmissionQueue.OverheadBytes));
        for (int i = 0; i < 10; i++)
            _ = Hold();

        Assert.Equal(RaftKvError.Busy, Assert.Throws<RaftKvException>(() => Hold()).Error);

        AdmissionQueue.HeldWrite Hold() => writer.Hold(writer.TryEnter(100_000)!, 100_000, AdmissionKind.Ordinary);
    }

    [Fact]
    public void Beyond_the_memory_for_waiters_a_write_fails_at_once_but_a_release_still_waits()
    {
        BottleneckModel model = new();
        AdmissionQueue writer = model.AddWriter(waitingBytesMax: 10 * (100_000 + AdmissionQueue.OverheadBytes));
        for (int i = 0; i < 20; i++)
            _ = model.WriteAsync(writer, 100_000);
        _ = model.WriteAsync(writer, 100, AdmissionKind.Release);

        Assert.Equal(8, model.Calls.Count(static call => call.Failure is RaftKvException { Error: RaftKvError.Busy }));
        model.Run();
        Assert.Equal(13, model.Calls.Count(static call => call.IsUseful));
    }

    // After three seconds, the load exceeds the link's capacity by the given factor.
    private static BottleneckModel NarrowLinkUnderSteadyLoad(
        bool areClients, int writerCount, int bytes, double perSecond, double excess, double flush)
    {
        BottleneckModel model = new() { HasTimeouts = true };
        for (int i = 0; i < writerCount; i++)
            model.Flood(areClients ? model.AddClient() : model.AddWriter(isLeader: i == 0), bytes, perSecond / writerCount, i * 0.003, until: 40);
        model.At(3, () => (model.BytesPerSecond, model.FlushSeconds) = (perSecond * bytes / excess, flush));
        return model;
    }
}
