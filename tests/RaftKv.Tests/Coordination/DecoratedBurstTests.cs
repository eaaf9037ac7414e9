using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Many callers reach one store through a decorator, each with an execution context of its own.</summary>
public sealed class DecoratedBurstTests
{
    private static readonly AsyncLocal<int> Request = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Waiters_keep_their_limit_and_order_if_counts_are_reordered_or_refused(bool refusesCounts) => SimulatedMember.Run(async member =>
    {
        const int callers = 50, canceledCaller = 7;
        InterposedMember store = new(member.Store)
        {
            Before = call => call != "Count" ? Task.CompletedTask
                : refusesCounts ? throw new NotSupportedException() : member.DelayAsync((callers - Request.Value) * 1000),
        };
        LockHandle held = await member.Store.Locks.AcquireAsync("job");
        using CancellationTokenSource cancel = new();
        List<int> served = [];
        Task burst = BurstAsync(callers, async () =>
        {
            await using LockHandle turn = await store.Locks.AcquireAsync("job", Request.Value == canceledCaller ? cancel.Token : default);
            served.Add(Request.Value);
        });

        cancel.Cancel();
        await LockTests.UntilInLineAsync(member, "job", WaiterConcurrencyLimiter.AdmittedWaitersMax + 1);
        await member.SettleAsync();
        Assert.Equal(WaiterConcurrencyLimiter.AdmittedWaitersMax + 1, await member.Store.CountAsync(KeyRange.Prefix("job/")));
        await held.DisposeAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => burst);
        Assert.Equal(Enumerable.Range(0, callers).Except([canceledCaller]), served);
    });

    [Fact]
    public void A_caller_that_the_decorator_blocks_does_not_block_later_callers_permanently() => SimulatedMember.Run(async member =>
    {
        List<int> served = [];
        InterposedMember store = new(member.Store)
        {
            Before = _ => Request.Value == 0 ? member.UntilAsync(() => served.Count > 0, "the other caller is served") : Task.CompletedTask,
        };

        await BurstAsync(2, async () =>
        {
            await using LockHandle turn = await store.Locks.AcquireAsync("job");
            served.Add(Request.Value);
        });

        Assert.Equal([1, 0], served);
    });

    [Long]
    [Fact]
    public async Task A_large_barrier_opens_and_leaves_no_key()
    {
        const int participants = 1000;
        await using OneMember member = await OneMember.OpenAsync();
        PassThrough store = new(member.Store);
        WaitOptions patient = new() { TimeToLive = TimeSpan.FromMinutes(10), WaitTimeout = TimeSpan.FromMinutes(3) };

        await BurstAsync(participants, async () => await store.Barriers.SignalAndWaitAsync("b", participants, patient));

        await Until.True(async () => await member.Store.CountAsync(KeyRange.Prefix("b/")) == 0, "all have left");
    }

    private static Task BurstAsync(int callers, Func<Task> call) => Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
    {
        Request.Value = caller;
        await call();
    }));
}
