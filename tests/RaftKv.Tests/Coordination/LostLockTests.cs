using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination;

/// <summary>How a holder learns that it holds no more, by a clock that the test moves; the store's own goes on as usual.</summary>
public sealed class LostLockTests
{
    [Fact]
    public void A_lock_whose_renewal_fails_is_reported_lost_before_its_lease_expires() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        ManualTime time = new();
        await using LockHandle held = await new CoordinationServices(store, time).Locks.AcquireAsync("job", LockTests.TenMinutes);
        HeldLease lease = held.WaitEntry.Lease;

        time.Advance(TimeSpan.FromMinutes(8.9));
        await member.UntilAsync(() => lease.RenewalSentAt == time.GetTimestamp(), "the lock was kept alive");
        store.Before = call => call == "KeepAlive" ? Interposed.NoLeader(call) : Task.CompletedTask;
        time.Advance(TimeSpan.FromMinutes(8.9));
        Assert.True(held.IsHeld && !held.Lost.IsCancellationRequested);
        time.Advance(TimeSpan.FromMinutes(0.2));

        Assert.False(held.IsHeld);
        Assert.True(held.Lost.IsCancellationRequested);
        // For the others its time is not over yet.
        Assert.Null(await member.Store.Locks.TryAcquireAsync("job"));
    });

    [Theory]
    [InlineData(6, 6)]
    [InlineData(100, 0)]
    public void A_lock_survives_slow_renewals_and_one_without_a_response(int firstSeconds, int laterSeconds) => SimulatedMember.Run(async member =>
    {
        int renewals = 0;
        InterposedClient store = new(member.Store)
        {
            After = call => call == "KeepAlive" ? member.DelayAsync(1_000_000 * (renewals++ == 0 ? firstSeconds : laterSeconds)) : Task.CompletedTask,
        };
        await using LockHandle held = await AcquireForTenSecondsAsync(member, store);

        await member.DelayAsync(60_000_000);

        Assert.True(held.IsHeld);
        Assert.InRange(renewals, 10, 24);
    });

    [Theory]
    [InlineData(2, 5, true), InlineData(3, 5, true), InlineData(2, 1000, false)]
    public void Hanging_renewals_that_a_later_one_has_superseded_do_not_end_a_lock_unless_they_pile_up(int period, int hangSeconds, bool isKept) =>
        SimulatedMember.Run(async member =>
        {
            (int renewals, int hanging, int hangingMax) = (0, 0, 0);
            InterposedClient store = new(member.Store)
            {
                Before = call => call == "KeepAlive" && ++renewals % period != 0 ? HangAsync() : Task.CompletedTask,
            };
            await using LockHandle held = await new CoordinationServices(store, StoreContext.Of(member.Store).Clock).Locks
                .AcquireAsync("job", new LockOptions { TimeToLive = TimeSpan.FromSeconds(2) });

            await member.DelayAsync(45_000_000);

            Assert.Equal(isKept, held.IsHeld);
            Assert.InRange(hangingMax, 4, isKept ? 8 : 32);

            async Task HangAsync()
            {
                hangingMax = Math.Max(hangingMax, ++hanging);
                await member.DelayAsync(1_000_000L * hangSeconds);
                hanging--;
            }
        });

    [Fact]
    public void A_store_that_does_not_respond_gets_only_three_renewals() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store) { Before = call => call == "KeepAlive" ? new TaskCompletionSource().Task : Task.CompletedTask };
        await using LockHandle held = await AcquireForTenSecondsAsync(member, store);

        await member.DelayAsync(60_000_000);

        Assert.True(held.Lost.IsCancellationRequested);
        Assert.Equal(3, store.Calls.Count(static call => call == "KeepAlive"));
    });

    [Fact]
    public void Lease_time_is_measured_from_sending_the_request_and_not_from_its_response() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        ManualTime time = new();
        store.After = call =>
        {
            time.Advance(call is "Grant" or "KeepAlive" ? TimeSpan.FromMinutes(5) : TimeSpan.Zero);
            return Task.CompletedTask;
        };
        await using LockHandle held = await new CoordinationServices(store, time).Locks.AcquireAsync("job", LockTests.TenMinutes);

        Assert.True(held.IsHeld);
        store.Before = call => call == "KeepAlive" ? Interposed.NoLeader(call) : Task.CompletedTask;
        time.Advance(TimeSpan.FromMinutes(4.1));

        Assert.False(held.IsHeld);
    });

    [Fact]
    public void A_holder_is_notified_when_its_lease_is_revoked() => SimulatedMember.Run(async member =>
    {
        ManualTime time = new();
        LockHandle held = await new CoordinationServices(member.Store, time).Locks.AcquireAsync("job", LockTests.TenMinutes);

        await member.Store.Leases.RevokeAsync(Assert.Single(await member.Store.Leases.ListAsync()));
        time.Advance(TimeSpan.FromMinutes(3));

        await member.UntilAsync(() => held.Lost.IsCancellationRequested, "the holder is told");
        Assert.False(held.IsHeld);
        Assert.Equal(ReleaseOutcome.Lost, await held.ReleaseAsync());
    });

    [Fact]
    public void A_holder_without_a_watch_detects_its_deleted_key_at_the_next_keep_alive() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store) { RefusesWatches = true };
        ManualTime time = new();
        await using LockHandle held = await new CoordinationServices(store, time).Locks.AcquireAsync("job", LockTests.TenMinutes);
        time.Advance(TimeSpan.FromSeconds(1));
        await member.UntilAsync(() => store.Calls.Contains("Watch"), "it has tried to watch");

        await member.Store.DeleteAsync(KeyRange.Prefix("job/"));
        time.Advance(TimeSpan.FromMinutes(3));

        await member.UntilAsync(() => held.Lost.IsCancellationRequested, "the holder is told");
    });

    [Fact]
    public void A_waiter_in_the_same_process_gets_the_lock_when_the_holders_key_is_deleted() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        await using LockHandle held = await store.Locks.AcquireAsync("job", LockTests.TenMinutes);
        Task<LockHandle> waiting = store.Locks.AcquireAsync("job").AsTask();
        await LockTests.UntilInLineAsync(member, "job", 2);

        await store.DeleteAsync(KeyRange.Single(held.WaitEntry.Key));

        await using LockHandle next = await waiting;
        await member.UntilAsync(() => held.Lost.IsCancellationRequested, "the holder is told");
        Assert.True(next.IsHeld);
    });

    [Fact]
    public void A_service_instance_registers_again_when_its_key_is_deleted() => SimulatedMember.Run(async member =>
    {
        HoldOptions forLong = new() { TimeToLive = TimeSpan.FromHours(1) };
        await using ServiceRegistration offer = await member.Store.Services.RegisterAsync("billing", "here"u8.ToArray(), forLong);

        await member.Store.DeleteAsync(KeyRange.Prefix("billing/"));

        await member.UntilAsync(async () => (await member.Store.Services.ListAsync("billing")).Count == 1, "it is listed again");
    });

    [Fact]
    public void A_waiter_whose_lease_expires_rejoins_the_wait_queue() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle held = await store.Locks.AcquireAsync("job");
        ManualTime time = new();
        LockOptions patient = new() { TimeToLive = TimeSpan.FromMinutes(10), WaitTimeout = Timeout.InfiniteTimeSpan };
        Task<LockHandle> waiting = new CoordinationServices(store, time).Locks.AcquireAsync("job", patient).AsTask();
        await LockTests.UntilInLineAsync(member, "job", 2);
        long location = await NewestAsync(store);

        time.Advance(TimeSpan.FromHours(1));
        await member.UntilAsync(async () => await NewestAsync(store) > location, "it stands in the line again");
        await held.DisposeAsync();

        Assert.True((await waiting).FencingToken > location);
    });

    [Fact]
    public void Acquiring_a_lock_succeeds_even_if_the_cached_lease_was_revoked() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        await (await store.Locks.AcquireAsync("job")).DisposeAsync();
        await store.Leases.RevokeAsync(Assert.Single(await store.Leases.ListAsync()));

        await using LockHandle? held = await store.Locks.TryAcquireAsync("job");

        Assert.True(held!.IsHeld);
    });

    [Fact]
    public void Writes_of_a_former_holder_fail() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle held = await store.Locks.AcquireAsync("job");
        Transaction first = Transaction.When(Compare.Version("k").Equal(0)).Then(Operation.Put("k", "mine"));

        Assert.True((await held.TransactAsync(first)).Succeeded);
        Assert.False((await held.TransactAsync(first)).Succeeded);
        Assert.Equal(ReleaseOutcome.Released, await held.ReleaseAsync());
        await using LockHandle next = await store.Locks.AcquireAsync("job");

        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(
            () => held.TransactAsync(Transaction.Always(Operation.Put("k", "late"))).AsTask());
        Assert.Equal((RaftKvError.LeaseNotFound, WriteOutcome.NotApplied), (late.Error, late.Outcome));
        Assert.Equal("mine", (await store.GetAsync("k"))!.ValueText);
        Assert.False((await store.TransactAsync(Transaction.When(held.Guard))).Succeeded);
        Assert.True(held.Lost.IsCancellationRequested && !held.IsHeld && next.FencingToken > held.FencingToken);
    });

    private static async Task<long> NewestAsync(KeyValueStore store) =>
        (await store.RangeAsync(KeyRange.Prefix("job/"))).Items.Max(pair => pair.CreateRevision);

    private static ValueTask<LockHandle> AcquireForTenSecondsAsync(SimulatedMember member, InterposedClient store) =>
        new CoordinationServices(store, StoreContext.Of(member.Store).Clock).Locks
            .AcquireAsync("job", new LockOptions { TimeToLive = TimeSpan.FromSeconds(10) });
}
