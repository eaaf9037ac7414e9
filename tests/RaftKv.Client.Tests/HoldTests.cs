using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests;

/// <summary>Holds among keys that others write and delete, wherever the store is.</summary>
public sealed class HoldTests(Homes homes)
{
    // No keep-alive is due during a test, so only the key itself can tell.
    private static readonly TimeSpan Long = TimeSpan.FromHours(1);
    private static readonly string[] Kinds = ["lock", "shared", "semaphore", "election", "queue"];

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_holder_is_notified_when_its_key_is_deleted(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await Task.WhenAll(Kinds.Select(kind => HoldAsync(store, kind, $"deleted-{kind}", async held =>
        {
            await store.DeleteAsync(KeyRange.Prefix($"deleted-{kind}/"));

            await Until.True(() => held.Lost.IsCancellationRequested, $"the holder of the {kind} is told");
            Assert.False(held.IsHeld);
            Assert.Equal(ReleaseOutcome.Lost, await held.ReleaseAsync());
        })));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_holder_cannot_write_after_its_key_is_detached_from_its_lease(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        LockHandle held = await store.Locks.AcquireAsync("overwritten", new LockOptions { TimeToLive = Long });

        await store.PutAsync(Assert.Single((await store.RangeAsync(KeyRange.Prefix("overwritten/"))).Items).KeyText, "by hand");

        await Assert.ThrowsAsync<RaftKvException>(async () => await held.TransactAsync(Transactions.Transaction.Always()));
        Assert.True(held.Lost.IsCancellationRequested);
        Assert.Equal(ReleaseOutcome.Lost, await held.ReleaseAsync());
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Unrelated_keys_under_a_lock_name_are_not_treated_as_holders_or_waiters(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        PutOptions leased = new() { Lease = (await store.Leases.GrantAsync(Long)).Id };
        await store.PutAsync("invoices/last", "");
        await store.PutAsync("invoices/2024", "");
        await store.PutAsync("invoices/abc", "", leased);

        Assert.Null(await store.Elections.GetLeaderAsync("invoices"));
        Assert.Empty(await store.Services.ListAsync("invoices"));
        foreach (string kind in Kinds[..^1])
            await HoldAsync(store, kind, "invoices", async _ => Assert.Null(await store.Locks.TryAcquireAsync("invoices")));
        await using (LockHandle? free = await store.Locks.TryAcquireAsync("invoices"))
            Assert.NotNull(free);
        RaftKvException alone = await Assert.ThrowsAsync<RaftKvException>(
            async () => await store.Barriers.SignalAndWaitAsync("invoices", 2, new WaitOptions { WaitTimeout = TimeSpan.Zero }));
        Assert.Contains("Too few", alone.Message, StringComparison.Ordinal);
    }

    private static async Task HoldAsync(IKeyValueStore store, string kind, string name, Func<Hold, Task> whileHeld)
    {
        LockOptions options = new() { TimeToLive = Long, Shared = kind == "shared", WaitTimeout = TimeSpan.Zero };
        if (kind == "election")
        {
            await foreach (Leadership turn in store.Elections.LeadAsync(name, default, options))
            {
                await whileHeld(turn);
                return;
            }
        }
        if (kind == "queue")
            await store.Queues.EnqueueAsync(name, default);
        await using Hold held = kind switch
        {
            "queue" => (await store.Queues.TakeAsync(name, options))!,
            "semaphore" => await store.Semaphores.AcquireAsync(name, 1, options),
            _ => await store.Locks.AcquireAsync(name, options),
        };
        await whileHeld(held);
    }
}
