using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>What a hold costs when it ends, and afterward.</summary>
public sealed class EndedHoldTests
{
    private static readonly AsyncLocal<object> RequestScope = new();

    [Fact]
    public void A_release_does_not_wait_for_the_revocation_of_a_surplus_lease() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store) { Before = call => call == "Revoke" ? member.DelayAsync(900_000) : Task.CompletedTask };
        LockHandle[] handles = await Task.WhenAll(Enumerable.Range(0, 70).Select(number => store.Locks.AcquireAsync($"{number}").AsTask()));

        Task<ReleaseOutcome[]> releases = Task.WhenAll(handles.Select(static handle => handle.ReleaseAsync().AsTask()));
        await member.DelayAsync(500_000);

        Assert.True(releases.IsCompleted);
        Assert.All(await releases, static outcome => Assert.Equal(ReleaseOutcome.Released, outcome));
        await member.SettleAsync();
        Assert.Equal(64, (await member.Store.Leases.ListAsync()).Count);
    });

    [Fact]
    public void A_token_that_is_first_read_after_the_release_is_canceled() => SimulatedMember.Run(async member =>
    {
        LockHandle handle = await member.Store.Locks.AcquireAsync("job");

        await handle.DisposeAsync();

        Assert.True(handle.Lost.IsCancellationRequested);
    });

    [Fact]
    public void A_released_handle_does_not_keep_the_contexts_of_later_holders() => SimulatedMember.Run(async member =>
    {
        List<WeakReference> scopes = [];
        LockHandle kept = await member.Store.Locks.AcquireAsync("job");
        Task callers = Task.WhenAll(Enumerable.Range(0, 8).Select(async _ =>
        {
            for (int round = 0; round < 25; round++)
            {
                scopes.Add(new WeakReference(RequestScope.Value = new object()));
                await (await member.Store.Locks.AcquireAsync("job")).DisposeAsync();
            }
        }));
        await member.SettleAsync();

        await kept.DisposeAsync();
        await callers;
        await member.DelayAsync(60_000_000);
        GC.Collect();

        Assert.Equal(0, scopes.Count(static scope => scope.IsAlive));
        GC.KeepAlive(kept);
    });

    [Fact]
    public void An_item_costs_no_more_after_many_were_taken_through_a_new_decorator_each() => SimulatedMember.Run(async member =>
    {
        await Task.WhenAll(Enumerable.Range(0, 250).Select(_ => member.Store.Queues.EnqueueAsync("jobs", new byte[1]).AsTask()));
        List<long> allocatedBytes = [];

        for (int group = 0; group < 5; group++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            for (int item = 0; item < 40; item++)
                await (await new PassThrough(member.Store).Queues.TakeAsync("jobs"))!.CompleteAsync();
            allocatedBytes.Add(GC.GetAllocatedBytesForCurrentThread() - before);
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"Bytes for 40 items: {string.Join(", ", allocatedBytes)}");
        Assert.InRange(allocatedBytes[^1], 0, 1.25 * allocatedBytes[1]);
    });
}
