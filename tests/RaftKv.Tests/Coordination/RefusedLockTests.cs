using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>What cannot be, or cannot be done, has one answer each, and nothing hangs.</summary>
public sealed class RefusedLockTests
{
    private static readonly LockOptions Hasty = new() { WaitTimeout = TimeSpan.FromMilliseconds(20) };

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(0.099)]
    [InlineData(100 * 365.25 * 24 * 3600)]
    public async Task A_TTL_that_is_out_of_range_is_rejected(double seconds)
    {
        await using OneMember member = await OneMember.OpenAsync();
        TimeSpan time = TimeSpan.FromSeconds(seconds);
        long revision = member.Store.Status.Revision;

        InvalidRequestException locked = await Assert.ThrowsAsync<InvalidRequestException>(
            () => member.Store.Locks.AcquireAsync("job", new LockOptions { TimeToLive = time }).AsTask());
        InvalidRequestException led = Assert.Throws<InvalidRequestException>(
            () => member.Store.Elections.LeadAsync("job", default, new HoldOptions { TimeToLive = time }));

        Assert.Equal((RequestError.TimeToLiveOutOfRange, RequestError.TimeToLiveOutOfRange), (locked.Error, led.Error));
        Assert.Equal(revision, member.Store.Status.Revision);
    }

    [Fact]
    public async Task Invalid_lock_names_and_wait_timeouts_are_rejected()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Locks locks = member.Store.Locks;

        await Assert.ThrowsAsync<ArgumentException>(() => locks.AcquireAsync("").AsTask());
        await Assert.ThrowsAsync<ArgumentNullException>(() => locks.TryAcquireAsync(null!).AsTask());
        InvalidRequestException refused = await Assert.ThrowsAsync<InvalidRequestException>(
            () => locks.AcquireAsync("job", new LockOptions { WaitTimeout = TimeSpan.FromSeconds(-2) }).AsTask());
        Assert.Equal(RequestError.LimitOutOfRange, refused.Error);
        refused = await Assert.ThrowsAsync<InvalidRequestException>(() => locks.AcquireAsync(new string('n', 40_000)).AsTask());
        Assert.Equal(RequestError.KeyTooLong, refused.Error);
    }

    [Fact]
    public void A_second_release_returns_ReleasedBefore_and_does_not_affect_the_next_holder() => SimulatedMember.Run(async member =>
    {
        Locks locks = member.Store.Locks;
        LockHandle held = await locks.AcquireAsync("job");

        Assert.Equal(ReleaseOutcome.Released, await held.ReleaseAsync());
        await using LockHandle next = await locks.AcquireAsync("job");
        Assert.Equal(ReleaseOutcome.ReleasedBefore, await held.ReleaseAsync());
        await held.DisposeAsync();

        Assert.Null(await locks.TryAcquireAsync("job"));
        Assert.True(next.IsHeld);
    });

    [Fact]
    public void Reacquiring_a_held_lock_times_out_and_reports_that_this_process_holds_it() => SimulatedMember.Run(async member =>
    {
        Locks locks = member.Store.Locks;
        await using LockHandle held = await locks.AcquireAsync("job");

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => locks.AcquireAsync("job", Hasty).AsTask());

        Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
        Assert.Contains("This process itself holds it", refused.Message, StringComparison.Ordinal);
        await LockTests.UntilInLineAsync(member, "job", 1);
        Assert.True(held.IsHeld);
    });

    [Fact]
    public void A_timeout_behind_another_process_does_not_report_this_process_as_the_holder() => SimulatedMember.Run(async member =>
    {
        await member.Store.Leases.GrantAsync(TimeSpan.FromMinutes(10), 0x1234);
        await member.Store.PutAsync("job/1234", "", new PutOptions { Lease = 0x1234 });

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => member.Store.Locks.AcquireAsync("job", Hasty).AsTask());

        Assert.Equal(RaftKvError.Timeout, refused.Error);
        Assert.DoesNotContain("This process itself", refused.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_cancelled_wait_leaves_no_key_in_the_wait_queue() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle held = await store.Locks.AcquireAsync("job");
        using CancellationTokenSource givesUp = new();
        Task<LockHandle> cancelled = store.Locks.AcquireAsync("job", cancellationToken: givesUp.Token).AsTask();
        await LockTests.UntilInLineAsync(member, "job", 2);
        Task<LockHandle> behind = store.Locks.AcquireAsync("job").AsTask();
        await LockTests.UntilInLineAsync(member, "job", 3);

        givesUp.Cancel();
        OperationCanceledException ended = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        Assert.Equal(givesUp.Token, ended.CancellationToken);
        Assert.Equal(2, await store.CountAsync(KeyRange.Prefix("job/")));
        await member.SettleAsync();
        Assert.False(behind.IsCompleted);
        await held.DisposeAsync();

        await (await behind).DisposeAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => store.Locks.AcquireAsync("job", cancellationToken: givesUp.Token).AsTask());
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("job/")));
    });

    [Fact]
    public void A_wait_cancelled_while_its_key_is_being_written_leaves_no_key_or_lease() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        using CancellationTokenSource givesUp = new();
        store.After = call =>
        {
            if (call != "Transact")
                return Task.CompletedTask;
            givesUp.Cancel();
            return Task.FromCanceled(givesUp.Token);
        };

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => store.Locks.AcquireAsync("job", cancellationToken: givesUp.Token).AsTask());

        Assert.Equal(0, await member.Store.CountAsync(KeyRange.Prefix("job/")));
        Assert.Empty(await member.Store.Leases.ListAsync());
    });

    [Fact]
    public void Without_quorum_acquiring_fails_and_releasing_has_an_unknown_outcome() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        LockHandle held = await store.Locks.AcquireAsync("job");
        store.Before = Interposed.NoLeader;

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => store.Locks.AcquireAsync("other").AsTask());
        Assert.Equal((RaftKvError.NoLeader, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
        Assert.Equal(ReleaseOutcome.Unknown, await held.ReleaseAsync());
        Assert.True(held.Lost.IsCancellationRequested);
    });

    [Fact]
    public async Task Closing_the_store_fails_waiters_and_new_calls_and_notifies_holders()
    {
        ManualTime time = new();
        OneMember member = await OneMember.OpenAsync(leaseTime: time);
        Locks locks = member.Store.Locks;
        LockHandle held = await locks.AcquireAsync("job", new LockOptions { TimeToLive = TimeSpan.FromMilliseconds(400) });
        Task<LockHandle> waiting = locks.AcquireAsync("job").AsTask();
        await LockTests.UntilInLineAsync(member.Store, "job", 2);
        await using IAsyncEnumerator<ElectedLeader> observer = member.Store.Elections.ObserveAsync("election").GetAsyncEnumerator();
        Task<bool> observes = observer.MoveNextAsync().AsTask();

        await member.DisposeAsync();
        time.Advance(TimeSpan.FromMilliseconds(400));

        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => waiting)).Error);
        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => observes)).Error);
        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => locks.AcquireAsync("job").AsTask())).Error);
        await using IAsyncEnumerator<Leadership> leads = member.Store.Elections.LeadAsync("election", default).GetAsyncEnumerator();
        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => leads.MoveNextAsync().AsTask())).Error);
        await Until.True(() => held.Lost.IsCancellationRequested, "the holder is told");
        Assert.NotEqual(ReleaseOutcome.Released, await held.ReleaseAsync());
    }
}
