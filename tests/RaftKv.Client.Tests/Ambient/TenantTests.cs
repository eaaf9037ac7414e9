using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Ambient;

/// <summary>A decorator routes two tenants to different stores, in which they use the same names.</summary>
public sealed class TenantTests(Homes homes) : IClassFixture<Homes>, IAsyncDisposable
{
    private static readonly AsyncLocal<int> Tenant = new();
    private static readonly LockOptions Patient = new() { TimeToLive = Homes.LeaseTime, WaitTimeout = Timeout.InfiniteTimeSpan };
    private static readonly LockOptions NoWait = new() { TimeToLive = Homes.LeaseTime, WaitTimeout = TimeSpan.Zero };

    private IKeyValueStore[] _stores = [];

    public static TheoryData<Home> Kinds => [Home.Embedded, Home.Server];

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_tenant_does_not_pass_a_barrier_that_opens_for_another(Home home)
    {
        IKeyValueStore store = await OpenAsync(home);
        await Task.WhenAll(ArriveAsync(0), ArriveAsync(0));
        Task waiting = ArriveAsync(0);
        Task alone = ArriveAsync(1);
        await Until.True(async () => alone.IsCompleted || await _stores[1].CountAsync(KeyRange.Prefix("b/")) == 1, "the tenant has arrived");

        await Task.WhenAll(waiting, ArriveAsync(0)).WaitAsync(Until.WaitLimit);

        Assert.False(alone.IsCompleted);
        await Task.WhenAll(alone, ArriveAsync(1)).WaitAsync(Until.WaitLimit);

        async Task ArriveAsync(int tenant)
        {
            Tenant.Value = tenant;
            await store.Barriers.SignalAndWaitAsync("b", 2, Patient);
        }
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_lock_that_is_released_in_another_tenants_context_is_freed_in_its_own_store(Home home)
    {
        IKeyValueStore store = await OpenAsync(home);
        LockHandle first = await AcquireAsync(store, 0, "moved", NoWait);
        LockHandle second = await AcquireAsync(store, 1, "moved", NoWait);
        Tenant.Value = 1;

        Assert.Equal(ReleaseOutcome.Released, await first.ReleaseAsync());

        Assert.Equal(1, Tenant.Value);
        Assert.Equal(0, await _stores[0].CountAsync(KeyRange.Prefix("moved/")));
        Assert.Equal(ReleaseOutcome.Released, await second.ReleaseAsync());
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Each_tenant_has_its_own_limit_and_order_of_waiters(Home home)
    {
        const int callers = WaiterConcurrencyLimiter.AdmittedWaitersMax + 8;
        IKeyValueStore store = await OpenAsync(home);
        List<(LockHandle Held, Task<long[]> Tokens)> tenants = [];
        for (int tenant = 0; tenant < 2; tenant++)
        {
            LockHandle held = await AcquireAsync(store, tenant, "busy", NoWait);
            tenants.Add((held, Task.WhenAll(Enumerable.Repeat(tenant, callers).Select(TakeTurnAsync))));
            await Until.True(async () => await CountKeysAsync(tenant) > WaiterConcurrencyLimiter.AdmittedWaitersMax, "the waiters have keys");
        }

        for (Tenant.Value = 1; Tenant.Value >= 0; Tenant.Value--)
        {
            (LockHandle held, Task<long[]> tokens) = tenants[Tenant.Value];
            await held.DisposeAsync();
            Assert.Equal((await tokens.WaitAsync(Until.WaitLimit)).Order(), await tokens);
        }

        ValueTask<long> CountKeysAsync(int tenant) => _stores[tenant].CountAsync(KeyRange.Prefix("busy/"));

        async Task<long> TakeTurnAsync(int tenant)
        {
            Tenant.Value = tenant;
            await using LockHandle turn = await AcquireAsync(store, tenant, "busy", Patient);
            Assert.InRange(await CountKeysAsync(tenant), 1, WaiterConcurrencyLimiter.AdmittedWaitersMax + 1);
            return turn.FencingToken;
        }
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_waiter_does_not_wait_for_the_key_of_another_tenant_with_the_same_revision(Home home)
    {
        IKeyValueStore store = await OpenAsync(home);
        long revision = (await _stores[0].PutAsync("k", "")).Revision;
        for (long reached = 0; reached < revision;)
            reached = (await _stores[1].PutAsync("k", "")).Revision;
        LockHandle own = await AcquireAsync(store, 0, "job", Patient);
        await using LockHandle other = await AcquireAsync(store, 1, "job", Patient);
        Assert.Equal(own.FencingToken, other.FencingToken);

        Task<LockHandle> waiting = AcquireAsync(store, 0, "job", Patient);
        await Until.True(() => (own.WaitEntry.NextLocalWaiter ?? other.WaitEntry.NextLocalWaiter) is not null, "the caller waits");

        Assert.Null(other.WaitEntry.NextLocalWaiter);
        await own.DisposeAsync();
        await using LockHandle next = await waiting;
    }

    [Fact]
    public async Task The_order_of_a_tenants_items_does_not_depend_on_the_revision_of_another_tenant()
    {
        IKeyValueStore store = await OpenAsync(Home.Embedded);
        for (int i = 0; i < 5; i++)
            await store.Queues.EnqueueAsync("mail", "other"u8.ToArray());

        Tenant.Value = 1;
        await store.Queues.EnqueueAsync("mail", "first"u8.ToArray());
        await _stores[1].Queues.EnqueueAsync("mail", "second"u8.ToArray());

        Assert.Equal("first", (await store.Queues.TakeAsync("mail", Patient))!.ValueText);
    }

    [Long]
    [Fact]
    public async Task The_status_of_a_queue_does_not_continue_the_scan_of_another_tenant()
    {
        IKeyValueStore store = await OpenAsync(Home.Embedded);
        await _stores[1].Queues.EnqueueAsync("mail", new byte[1], Homes.LeaseTime);
        // Make the item due while the lease of its delay is still running.
        KeyValue delay = await _stores[1].EnumerateAsync(new QueueKeyLayout("mail").Claims.AllKeys).SingleAsync();
        QueueItemClaimRecord due =
            new(QueueItemState.Delayed, DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddDays(1), QueueItemClaimRecord.AbsoluteDateMarker);
        await _stores[1].PutAsync(delay.Key, due.Encode(), new PutOptions { Lease = delay.Lease });
        for (int page = 0; page < 11; page++)
            await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => _stores[0].Queues.EnqueueAsync("mail", new byte[1], Homes.LeaseTime).AsTask()));
        Assert.Equal(1, (await _stores[1].Queues.GetStatusAsync("mail")).Ready);
        await store.Queues.GetStatusAsync("mail");

        Tenant.Value = 1;

        Assert.Equal(1, (await store.Queues.GetStatusAsync("mail")).Ready);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable store in _stores.Cast<IAsyncDisposable>())
            await store.DisposeAsync();
    }

    // Each call has an execution context of its own, like a web request.
    private static async Task<LockHandle> AcquireAsync(IKeyValueStore store, int tenant, string name, LockOptions options)
    {
        Tenant.Value = tenant;
        return await store.Locks.AcquireAsync(name, options);
    }

    private async Task<IKeyValueStore> OpenAsync(Home home)
    {
        _stores = [await homes.OpenUnusedAsync(home), await homes.OpenUnusedAsync(Home.Embedded)];
        return TenantRouter.Around(_stores[0], _ => _stores[Tenant.Value]);
    }
}
