using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Locks as <see cref="Locks"/> promises them.</summary>
public sealed class LockTests
{
    /// <summary>For holds under a test's clock. While it stands they are neither kept alive nor watched, so calls can be counted.</summary>
    internal static readonly LockOptions TenMinutes = new() { TimeToLive = TimeSpan.FromMinutes(10) };

    private static readonly LockOptions Shared = new() { Shared = true };

    [Fact]
    public void Waiters_acquire_the_lock_in_arrival_order() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle first = await store.Locks.AcquireAsync("job");
        List<Task<LockHandle>> waiting = [];
        for (int i = 0; i < 4; i++)
        {
            waiting.Add(store.Locks.AcquireAsync("job").AsTask());
            await UntilInLineAsync(member, "job", 2 + i);
        }

        long token = first.FencingToken;
        await first.DisposeAsync();
        for (int i = 0; i < 4; i++)
        {
            LockHandle next = await waiting[i];
            Assert.True(next.FencingToken > token && next.IsHeld);
            await member.SettleAsync();
            Assert.All(waiting.Skip(i + 1), later => Assert.False(later.IsCompleted));
            token = next.FencingToken;
            await next.DisposeAsync();
        }
        await UntilInLineAsync(member, "job", 0);
    });

    [Fact]
    public async Task Tasks_of_one_process_exclude_each_other()
    {
        await using OneMember member = await OneMember.OpenAsync();
        int inside = 0;
        int done = 0;

        await Task.WhenAll(Enumerable.Range(0, 20).Select(async _ =>
        {
            await using LockHandle held = await member.Store.Locks.AcquireAsync("job", TenMinutes);
            Assert.Equal(1, Interlocked.Increment(ref inside));
            await member.Store.PutAsync("done", $"{++done}");
            Assert.Equal(0, Interlocked.Decrement(ref inside));
        }));

        Assert.Equal("20", (await member.Store.GetAsync("done"))!.ValueText);
    }

    [Fact]
    public void TryAcquire_on_a_held_lock_returns_null_without_writing() => SimulatedMember.Run(async member =>
    {
        Locks locks = member.Store.Locks;

        LockHandle? held = await locks.TryAcquireAsync("job");
        long revision = member.Store.Status.Revision;
        Assert.Null(await locks.TryAcquireAsync("job"));
        await member.SettleAsync();
        Assert.Equal(revision, member.Store.Status.Revision);
        await held!.DisposeAsync();
        await using LockHandle? again = await locks.TryAcquireAsync("job");

        Assert.True(again!.FencingToken > held.FencingToken);
    });

    [Fact]
    public void Readers_share_and_a_writer_waits_for_all_of_them() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LockHandle reader = await store.Locks.AcquireAsync("book", Shared);
        LockHandle? other = await store.Locks.TryAcquireAsync("book", Shared);
        Task<LockHandle> writer = store.Locks.AcquireAsync("book").AsTask();
        await UntilInLineAsync(member, "book", 3);
        Task<LockHandle> late = store.Locks.AcquireAsync("book", Shared).AsTask();
        await UntilInLineAsync(member, "book", 4);

        // The one that the writer watches goes first; an older one is still there.
        await other!.DisposeAsync();
        await UntilInLineAsync(member, "book", 3);
        await member.SettleAsync();
        Assert.False(writer.IsCompleted || late.IsCompleted);
        await reader.DisposeAsync();
        LockHandle written = await writer;
        await member.SettleAsync();
        Assert.False(late.IsCompleted);
        await written.DisposeAsync();

        Assert.True((await late).IsShared);
    });

    [Fact]
    public void Acquiring_and_releasing_a_lock_cost_one_write_each() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        Locks locks = new CoordinationServices(store, new ManualTime()).Locks;
        await (await locks.AcquireAsync("first", TenMinutes)).DisposeAsync();
        store.Calls.Clear();

        await (await locks.AcquireAsync("job", TenMinutes)).DisposeAsync();
        await (await locks.TryAcquireAsync("job", TenMinutes))!.DisposeAsync();

        await member.SettleAsync();
        Assert.Equal(["Transact", "Transact", "RangeHere", "Transact", "Transact"], store.Calls);
        Assert.Single(await store.Leases.ListAsync());
    });

    [Fact]
    public void Releasing_a_lock_wakes_only_one_waiter() => SimulatedMember.Run(async member =>
    {
        InterposedClient[] processes = [new(member.Store), new(member.Store)];
        Locks[] locks = [.. processes.Select(store => new CoordinationServices(store, new ManualTime()).Locks)];
        LockHandle held = await locks[0].AcquireAsync("job", TenMinutes);
        List<Task<LockHandle>> waiting = [];
        for (int i = 1; i <= 20; i++)
        {
            // The last ten are of one process.
            waiting.Add(locks[i <= 10 ? i % 2 : 0].AcquireAsync("job", TenMinutes).AsTask());
            // Its key is in the store before its neighbours know of it.
            await member.UntilAsync(() => processes.Sum(store => store.Calls.Count(call => call == "RangeHere")) == waiting.Count, "it has looked");
        }
        await member.UntilAsync(() => processes.Sum(store => store.Calls.Count(call => call == "Watch")) == 10, "those behind another process watch");

        for (int i = 0; i < waiting.Count; i++)
        {
            foreach (InterposedClient store in processes)
                store.Calls.Clear();
            await held.DisposeAsync();
            held = await waiting[i];
            await member.SettleAsync();
            // Who waits for another process's looks once whether it is the first. A neighbour is told.
            Assert.Equal(i < 10 ? ["RangeHere", "Transact"] : ["Transact"], processes.SelectMany(store => store.Calls).Order(StringComparer.Ordinal));
        }
        await held.DisposeAsync();
    });

    [Fact]
    public void Etcd_clients_share_the_wait_queue_of_a_lock() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        await store.Leases.GrantAsync(TimeSpan.FromMinutes(10), 0x1234);
        await store.PutAsync("job/1234", "", new PutOptions { Lease = 0x1234 });

        Task<LockHandle> waiting = store.Locks.AcquireAsync("job").AsTask();
        await UntilInLineAsync(member, "job", 2);
        await member.SettleAsync();
        Assert.False(waiting.IsCompleted);
        await store.Leases.RevokeAsync(0x1234);
        await using LockHandle held = await waiting;

        KeyValue pair = Assert.Single((await store.RangeAsync(KeyRange.Prefix("job/"))).Items);
        Assert.Equal(($"job/{pair.Lease:x}", "", held.FencingToken), (pair.KeyText, pair.ValueText, pair.CreateRevision));
    });

    [Theory]
    [InlineData(0x12ab, "12ab", true)]
    [InlineData(0x12ab, "00000000000012AB", true)]
    [InlineData(0x12ab, "4779", true)]
    [InlineData(-0x12ab, "-12ab", true)]
    [InlineData(0x12ab, "12ac", false)]
    [InlineData(0x12ab, "", false)]
    public void A_key_is_in_the_wait_queue_only_if_named_after_its_lease(long lease, string name, bool isInLine) =>
        SimulatedMember.Run(async member =>
        {
            await member.Store.Leases.GrantAsync(TimeSpan.FromMinutes(10), lease);
            await member.Store.PutAsync($"job/{name}", "", new PutOptions { Lease = lease });

            await using LockHandle? held = await member.Store.Locks.TryAcquireAsync("job");

            Assert.Equal(isInLine, held is null);
        });

    [Fact]
    public void A_lock_stays_exclusive_when_KeysOnly_reads_omit_leases_like_etcd_3_7() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store) { OmitsLeases = true };
        await store.PutAsync("job/2024", "data");

        await using LockHandle held = await store.Locks.AcquireAsync("job");

        Assert.Null(await store.Locks.TryAcquireAsync("job"));
        Assert.Null(await store.Locks.AcquireOrDefaultAsync("job", new LockOptions { WaitTimeout = TimeSpan.FromMilliseconds(1) }));
        Assert.Equal(held.FencingToken, (await store.Elections.GetLeaderAsync("job"))?.FencingToken);
    });

    [Fact]
    public void A_lock_name_with_a_slash_is_independent_of_its_prefix() => SimulatedMember.Run(async member =>
    {
        Locks locks = member.Store.Locks;

        await using LockHandle inner = await locks.AcquireAsync("a/b");
        await using LockHandle? outer = await locks.TryAcquireAsync("a");

        Assert.NotNull(outer);
        Assert.Null(await locks.TryAcquireAsync("a/b"));
    });

    [Long]
    [Fact]
    public async Task A_lock_stays_exclusive_across_members_during_a_leadership_transfer()
    {
        await using Trio trio = await Trio.OpenAsync(tickInterval: Trio.UsualTick);
        await trio.UntilLeaderAsync();
        LockOptions patient = new() { TimeToLive = TimeSpan.FromMinutes(1), WaitTimeout = Timeout.InfiniteTimeSpan };
        long last = 0;
        int turns = 0;

        Task all = Task.WhenAll(Enumerable.Range(0, 6).Select(async i =>
        {
            for (int turn = 0; turn < 5; turn++)
            {
                await using LockHandle held = await trio.Stores[i % 3].Locks.AcquireAsync("job", patient);
                Assert.True(held.IsHeld && held.FencingToken > Interlocked.Exchange(ref last, held.FencingToken));
                turns++;
            }
        }));
        await trio.MoveLeaderAsync();
        await all;

        Assert.Equal(30, turns);
    }

    internal static Task UntilInLineAsync(SimulatedMember member, string name, int count) =>
        member.UntilAsync(async () => await member.Store.CountAsync(KeyRange.Prefix(name + "/")) == count, $"'{name}' has {count} keys");

    internal static Task UntilInLineAsync(KeyValueStore store, string name, int count) =>
        Until.True(async () => await store.CountAsync(KeyRange.Prefix(name + "/")) == count, $"{count} stand in the line of '{name}'");
}
