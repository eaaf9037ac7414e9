using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Many callers of one process ask for the same lock at once.</summary>
public sealed class BurstTests
{
    private const int Callers = 200;

    [Long, Slow]
    [Fact]
    public async Task Five_thousand_callers_get_a_lock_in_order_and_an_unrelated_lock_is_kept()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await using LockHandle unrelated = await store.Locks.AcquireAsync("unrelated");
        List<int> served = [];
        long keysMax = 0;

        await Task.WhenAll(Enumerable.Range(0, 5000).Select(async caller =>
        {
            await using LockHandle held = await store.Locks.AcquireAsync("job");
            served.Add(caller);
            keysMax = Math.Max(keysMax, await store.CountAsync(KeyRange.Prefix("job/"), new ReadOptions { Serializable = true }));
        }));

        Assert.InRange(keysMax, 1, 100);
        Assert.Equal(Enumerable.Range(0, 5000), served);
        Assert.Equal(ReleaseOutcome.Released, await unrelated.ReleaseAsync());
    }

    [Fact]
    public void A_lease_is_renewed_while_other_callers_keep_taking_short_leases() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        ManualTime time = new();
        Locks locks = new CoordinationServices(store, time).Locks;
        LockOptions brief = new() { TimeToLive = TimeSpan.FromSeconds(9) };
        await using LockHandle unrelated = await locks.AcquireAsync("unrelated", brief);

        for (int i = 0; i < 40; i++)
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            await (await locks.AcquireAsync("job", brief)).DisposeAsync();
        }

        await member.SettleAsync();
        Assert.Contains("KeepAlive", store.Calls);
    });

    [Long]
    [Fact]
    public void A_burst_does_not_starve_another_process() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle first = await store.Locks.AcquireAsync("job");
        int served = 0;
        Task burst = Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => TakeAsync(store)));
        InterposedClient other = new(store);
        Task<int> outsider = TakeAsync(other);
        await member.UntilAsync(() => other.Calls.Contains("Watch"), "the other process waits");

        await first.DisposeAsync();

        Assert.InRange(await outsider, 1, Callers / 2);
        await burst;

        async Task<int> TakeAsync(IKeyValueStore process)
        {
            await using LockHandle held = await process.Locks.AcquireAsync("job");
            return ++served;
        }
    });

    [Fact]
    public void Callers_that_time_out_or_cancel_leave_nothing_behind() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle held = await store.Locks.AcquireAsync("job");
        using CancellationTokenSource cancel = new();
        Task[] canceled = [.. Enumerable.Range(0, Callers).Select(_ => store.Locks.AcquireAsync("job", null, cancel.Token).AsTask())];
        LockOptions hasty = new() { WaitTimeout = TimeSpan.FromMilliseconds(1) };

        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(() => store.Locks.AcquireAsync("job", hasty).AsTask());
        cancel.Cancel();

        Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (late.Error, late.Outcome));
        Assert.Contains("This process itself", late.Message, StringComparison.Ordinal);
        foreach (Task call in canceled)
            Assert.Equal(cancel.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call)).CancellationToken);
        await held.DisposeAsync();
        await using LockHandle? free = await store.Locks.TryAcquireAsync("job");
        Assert.NotNull(free);
    });

    [Fact]
    public void Canceling_a_caller_before_admission_throws_with_its_own_cancellation_token() => SimulatedMember.Run(async member =>
    {
        Locks locks = member.Store.Locks;
        await using LockHandle held = await locks.AcquireAsync("job");
        using CancellationTokenSource others = new();
        using CancellationTokenSource own = new();
        Task[] earlier = [.. Enumerable.Range(0, Callers).Select(_ => locks.AcquireAsync("job", null, others.Token).AsTask())];
        Task last = locks.AcquireAsync("job", null, own.Token).AsTask();

        own.Cancel();

        Assert.Equal(own.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => last)).CancellationToken);
        others.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(earlier));
    });

    [Fact]
    public void Callers_that_do_not_wait_all_get_a_free_shared_lock() => SimulatedMember.Run(async member =>
    {
        LockOptions shared = new() { Shared = true };

        LockHandle?[] held =
            await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => member.Store.Locks.TryAcquireAsync("book", shared).AsTask()));

        Assert.DoesNotContain(null, held);
        Assert.Null(await member.Store.Locks.TryAcquireAsync("book"));
    });

    [Theory]
    [InlineData(RaftKvError.NoLeader, 1)]
    [InlineData(RaftKvError.Stopped, Callers)]
    public void One_request_fails_all_callers_in_an_outage_but_not_on_other_errors(RaftKvError error, int requests) =>
        SimulatedMember.Run(async member =>
        {
            TaskCompletionSource response = new();
            InterposedClient store = new(member.Store) { Before = _ => response.Task };
            Task[] calls = [.. Enumerable.Range(0, Callers).Select(_ => store.Locks.AcquireAsync("job").AsTask())];

            response.SetException(new RaftKvException("Refused.", WriteOutcome.NotApplied) { Error = error });

            await Task.WhenAll(calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            Assert.All(calls, call => Assert.Equal(error, Assert.IsType<RaftKvException>(call.Exception?.InnerException).Error));
            await member.SettleAsync();
            Assert.Equal(requests, store.Calls.Count);
        });
}
