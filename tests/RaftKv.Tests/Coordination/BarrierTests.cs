using System.Collections.Concurrent;
using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Barriers as <see cref="Barriers"/> promises them.</summary>
public sealed class BarrierTests
{
    [Fact]
    public async Task A_barrier_releases_all_participants_when_the_last_arrives_in_every_round()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Barriers[] processes = [member.Store.Barriers, new Interposed(member.Store).Barriers, new Interposed(member.Store).Barriers];
        int[] arrivals = new int[10];

        await Task.WhenAll(processes.Select(async barriers =>
        {
            for (int round = 0; round < arrivals.Length; round++)
            {
                Interlocked.Increment(ref arrivals[round]);
                await barriers.SignalAndWaitAsync("start", processes.Length, LockTests.TenMinutes);
                Assert.Equal(processes.Length, Volatile.Read(ref arrivals[round]));
            }
        }));

        Assert.Equal(0, await member.Store.CountAsync(KeyRange.Prefix("start/")));
    }

    [Fact]
    public void A_cancelled_participant_leaves_the_barrier_and_an_expired_one_rejoins() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        using CancellationTokenSource givesUp = new();
        Task cancelled = store.Barriers.SignalAndWaitAsync("b", 3, cancellationToken: givesUp.Token).AsTask();
        await LockTests.UntilInLineAsync(member, "b", 1);
        givesUp.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        ManualTime time = new();
        Task frozen = new CoordinationServices(store, time).Barriers.SignalAndWaitAsync(
            "b", 3, new WaitOptions { WaitTimeout = Timeout.InfiniteTimeSpan })
            .AsTask();
        await LockTests.UntilInLineAsync(member, "b", 1);
        long location = (await store.RangeAsync(KeyRange.Prefix("b/"))).Items[0].CreateRevision;

        // It stood still, and comes again by itself.
        time.Advance(TimeSpan.FromHours(1));
        await member.UntilAsync(async () => await ParticipantsAsync(store) is [var again] && again.CreateRevision > location, "it came again");
        Task second = store.Barriers.SignalAndWaitAsync("b", 3).AsTask();
        await member.UntilAsync(async () => await ParticipantsAsync(store) is [_, _], "two participants wait");
        await member.SettleAsync();
        Assert.False(frozen.IsCompleted || second.IsCompleted);

        await store.Barriers.SignalAndWaitAsync("b", 3);
        await Task.WhenAll(frozen, second);
    });

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void A_participant_that_cannot_revoke_its_lost_lease_is_counted_once(int participants) => SimulatedMember.Run(async member =>
    {
        (KeyValueStore store, ManualTime time, TaskCompletionSource reconnected) = (member.Store, new(), new());
        WaitOptions endless = new() { WaitTimeout = Timeout.InfiniteTimeSpan };
        InterposedClient cutOff = new(store);
        Task first = new CoordinationServices(cutOff, time).Barriers.SignalAndWaitAsync("b", participants, endless).AsTask();
        await LockTests.UntilInLineAsync(member, "b", 1);
        await member.SettleAsync();
        cutOff.Before = call => call == "Revoke" ? Interposed.NoLeader(call) : reconnected.Task;

        time.Advance(TimeSpan.FromHours(1));
        Task second = store.Barriers.SignalAndWaitAsync("b", participants, endless).AsTask();
        await member.SettleAsync();
        reconnected.SetResult();
        await member.SettleAsync();

        Assert.Equal((participants == 2, participants == 2), (first.IsCompleted, second.IsCompleted));
        if (participants == 3)
            await store.Barriers.SignalAndWaitAsync("b", participants);
        await Task.WhenAll(first, second);
    });

    [Fact]
    public void Zero_participants_are_rejected_and_a_timed_out_participant_leaves_no_key() => SimulatedMember.Run(async member =>
    {
        Barriers barriers = member.Store.Barriers;
        WaitOptions hasty = new() { WaitTimeout = TimeSpan.Zero };

        await Assert.ThrowsAsync<InvalidRequestException>(() => barriers.SignalAndWaitAsync("b", 0).AsTask());
        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(() => barriers.SignalAndWaitAsync("b", 2, hasty).AsTask());

        Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (late.Error, late.Outcome));
        Assert.Equal(0, await member.Store.CountAsync(KeyRange.Prefix("b/")));
        await barriers.SignalAndWaitAsync("b", 1, hasty);
    });

    [Long]
    [Fact]
    public void A_burst_of_participants_shares_leases_and_one_watch_and_limits_concurrent_requests() => SimulatedMember.Run(async member =>
    {
        const int Callers = 500;
        ConcurrentBag<int> inFlight = [];
        int count = 0;
        InterposedClient store = new(member.Store)
        {
            Before = _ =>
            {
                inFlight.Add(Interlocked.Increment(ref count));
                return Task.CompletedTask;
            },
            After = _ => Task.FromResult(Interlocked.Decrement(ref count)),
        };
        Barriers barriers = new CoordinationServices(store, new ManualTime()).Barriers;
        using CancellationTokenSource givesUp = new();
        Task[] waiting = [.. Enumerable.Range(0, Callers - 1).Select(caller =>
            barriers.SignalAndWaitAsync("b", Callers, LockTests.TenMinutes, caller == 100 ? givesUp.Token : default).AsTask())];
        await LockTests.UntilInLineAsync(member, "b", Callers - 1);

        // The other users of its lease keep their keys.
        givesUp.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting[100]);
        waiting[100] = member.Store.Barriers.SignalAndWaitAsync("b", Callers).AsTask();
        await LockTests.UntilInLineAsync(member, "b", Callers - 1);
        await member.SettleAsync();
        Assert.DoesNotContain(waiting, static caller => caller.IsCompleted);
        await Task.WhenAll([.. waiting, member.Store.Barriers.SignalAndWaitAsync("b", Callers).AsTask()]);

        await member.SettleAsync();
        Assert.InRange(
            store.Calls.Count(static call => call == "Grant"), 1,
            WaiterConcurrencyLimiter.AdmittedWaitersMax + Callers / LocalBarrierParticipants.KeysPerLease + 1);
        Assert.Equal(1, store.Calls.Count(static call => call == "Watch"));
        Assert.InRange(inFlight.Max(), 1, 2 * WaiterConcurrencyLimiter.AdmittedWaitersMax);
        await LockTests.UntilInLineAsync(member, "b", 0);
    });

    private static async Task<KeyValue[]> ParticipantsAsync(KeyValueStore store) =>
        [.. (await store.RangeAsync(KeyRange.Prefix("b/"))).Items.Where(LockKeyMatcher.Matches)];
}
