using RaftKv.Leases;
using RaftKv.Testing.World;
using RaftKv.Tests.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Tests.Leases;

/// <summary><see cref="PutOptions.TimeToLive"/> in virtual time: never early, late within its bound, and with few leases.</summary>
public sealed class TimeToLiveTests
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);
    private static readonly ExpiringPut Put = ExpiringPut.Of("k"u8, Minute);

    private readonly ManualTime _time = new();

    [Fact]
    public async Task A_key_expires_at_most_one_percent_plus_two_seconds_after_its_TTL()
    {
        await using KeyValueStore store = await OpenAsync();
        Random random = new(1);
        foreach (double seconds in (double[])[0.0001, 0.3, 1, 4.096, 4.097, 60, 3600, 4194.305, 86_400, 3e7])
        {
            TimeSpan life = TimeSpan.FromSeconds(seconds);
            Dictionary<string, TimeSpan> written = [];
            // Later keys share the first one's lease and renew it.
            for (int i = 0; i < 4; i++, _time.Advance(life * random.NextDouble() / 1500))
            {
                await store.PutAsync($"{i}", "", new PutOptions { TimeToLive = life });
                written[$"{i}"] = _time.Now;
            }
            foreach ((string key, TimeSpan at) in written)
            {
                LeaseStatus lease = (await store.Leases.GetAsync((await store.GetAsync(key))!.Lease))!;
                Assert.InRange(_time.Now + lease.Remaining - at, life, (life * 1.01) + TimeSpan.FromSeconds(1.5));
            }
            _time.Advance((life * 1.01) + TimeSpan.FromSeconds(2));
            await Until.True(async () => await store.CountAsync(KeyRange.All) == 0, $"the keys of {life} expire");
        }
    }

    [Fact]
    public void A_key_keeps_its_full_TTL_across_a_leader_change() => Rounds.Run(5, random =>
    {
        StoreWorld world = new(random.NextUInt64());
        SimulatedNode leader = world.Cluster.Leader!;
        PutOptions options = new() { TimeToLive = TimeSpan.FromSeconds(20) };
        world.Run(world.Store(leader).PutAsync("first", "", options));
        world.Cluster.Run(900_000);
        world.Run(world.Store(leader).PutAsync("k", "", options));
        double written = world.Seconds;

        world.Cluster.Run(random.Next(19_000_000L));
        leader.Crash();

        // Clocks differ by 2 %, and an election takes up to four seconds.
        Assert.InRange(world.UntilGone(world.NextLeader(leader), "k"), written + (20 * 0.98), written + (20 * 1.7) + 2 + 4);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_TTL_starts_at_the_write_despite_a_slow_call_or_a_frozen_clock(bool isClockWrong)
    {
        await using KeyValueStore store = await OpenAsync();
        SharedLeasePool leases = new(store.Leases, isClockWrong ? new ManualTime() : _time);
        await leases.AssignLeaseAsync(Put, forceNew: false, default);
        _time.Advance(isClockWrong ? Minute * 0.9 : default);

        long lease = await leases.WriteAsync([Put], async ids =>
        {
            _time.Advance(isClockWrong ? default : Minute * 0.9);
            await store.PutAsync("k", "", new PutOptions { Lease = ids[0] });
            return ids[0];
        }, default);

        Assert.InRange((await store.Leases.GetAsync(lease))!.Remaining, Minute, Minute * 1.2);
    }

    [Fact]
    public async Task A_write_whose_lease_is_gone_retries_with_a_new_lease_until_it_times_out()
    {
        await using KeyValueStore store = await OpenAsync();
        PutOptions options = new() { TimeToLive = Minute };
        await store.PutAsync("a", "", options);
        await store.RevokeLeaseAsync((await store.GetAsync("a"))!.Lease);

        await store.PutAsync("b", "", options);
        RaftKvException slow = await Assert.ThrowsAsync<RaftKvException>(async () => await new SharedLeasePool(store.Leases, _time).WriteAsync(
            [Put],
            async ids =>
            {
                await store.RevokeLeaseAsync(ids[0]);
                return await store.PutAsync("c", "", new PutOptions { Lease = ids[0] });
            },
            default));
        RaftKvException own = await Assert.ThrowsAsync<RaftKvException>(async () => await store.TransactAsync(
            Transaction.Always(Operation.Put("d", "", options), Operation.Put("e", "", new PutOptions { Lease = 7 }))));

        Assert.Equal(1, (await store.GetAsync("b"))!.Version);
        Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (slow.Error, slow.Outcome));
        Assert.Equal((RaftKvError.LeaseNotFound, 1), (own.Error, await store.CountAsync(KeyRange.All)));
    }

    [Fact]
    public async Task A_write_replaces_its_revoked_lease_even_if_keep_alives_time_out()
    {
        await using KeyValueStore store = await OpenAsync();
        RaftKvException timeout = new("No leader responded.", WriteOutcome.NotApplied) { Error = RaftKvError.Timeout };
        SharedLeasePool leases = new(new Interposed(store) { Before = call => call == "KeepAlive" ? throw timeout : Task.CompletedTask }, _time);
        int attempts = 0;

        await leases.WriteAsync([Put], async ids =>
        {
            _time.Advance(Minute / 2);
            if (attempts++ == 0)
                await store.RevokeLeaseAsync(ids[0]);
            return await store.PutAsync("k", "", new PutOptions { Lease = ids[0] });
        }, default);

        Assert.Equal((2, 1), (attempts, (await store.GetAsync("k"))!.Version));
    }

    [Theory]
    [InlineData("Grant", false)]
    [InlineData("KeepAlive", true)]
    public async Task A_failed_lease_call_never_makes_the_outcome_of_the_write_unknown(string failing, bool isWritten)
    {
        await using KeyValueStore store = await OpenAsync();
        RaftKvException doubt = new("The write may still happen.", WriteOutcome.Unknown) { Error = RaftKvError.Timeout };
        SharedLeasePool leases = new(new Interposed(store) { After = call => call == failing ? throw doubt : Task.CompletedTask }, _time);

        Exception? failure = await Record.ExceptionAsync(
            async () => await leases.WriteAsync([Put], ids => store.PutAsync("k", "", new PutOptions { Lease = ids[0] }), default));

        Assert.Equal(isWritten ? null : WriteOutcome.NotApplied, ((RaftKvException?)failure)?.Outcome);
        Assert.Equal(isWritten, await store.GetAsync("k") is not null);
    }

    [Theory, Long, Slow]
    [InlineData(3600, 3600, 100)]
    [InlineData(1, 86_400, 6000)]
    public async Task A_hundred_thousand_keys_need_few_leases(int secondsMin, int secondsMax, int leasesMax)
    {
        await using KeyValueStore store = await OpenAsync();
        Random random = new(1);
        PutOptions Draw() => new() { TimeToLive = TimeSpan.FromSeconds(secondsMin + (random.NextDouble() * (secondsMax - secondsMin))) };

        for (int batch = 0; batch < 1000; batch++)
            await store.TransactAsync(Transaction.Always([.. Enumerable.Range(100 * batch, 100).Select(i => Operation.Put($"{i}", "", Draw()))]));

        int leases = (await store.Leases.ListAsync()).Count;
        TestContext.Current.TestOutputHelper!.WriteLine($"{leases} leases");
        Assert.InRange(leases, 1, leasesMax);
        Assert.Equal(100_000, await store.CountAsync(KeyRange.All));
        _time.Advance(TimeSpan.FromSeconds(secondsMax * 1.2));
        await Until.True(async () => await store.CountAsync(KeyRange.All) == 0, "all keys expire");
    }

    [Fact, Long, Slow]
    public async Task A_hundred_thousand_puts_of_one_key_need_one_lease()
    {
        await using KeyValueStore store = await OpenAsync();
        PutOptions month = new() { TimeToLive = TimeSpan.FromDays(30) };

        for (int batch = 0; batch < 200; batch++)
            await Task.WhenAll(Enumerable.Range(0, 500).Select(_ => store.PutAsync("k", "", month).AsTask()));

        Assert.Single(await store.Leases.ListAsync());
    }

    [Fact]
    public async Task The_caller_may_reuse_its_memory_while_the_lease_is_being_granted()
    {
        await using KeyValueStore store = await OpenAsync();
        (byte[] key, byte[] value) = ("k"u8.ToArray(), "v"u8.ToArray());

        ValueTask<PutResult> put = store.PutAsync(key.AsMemory(), value.AsMemory(), new PutOptions { TimeToLive = Minute });
        (key[0], value[0]) = (0, 0);
        await put;

        Assert.Equal("v", (await store.GetAsync("k"))!.ValueText);
    }

    [Fact]
    public async Task A_write_for_a_remote_session_does_not_drop_its_time_to_live_silently()
    {
        await using KeyValueStore store = await OpenAsync();
        WriteId id = new(await store.OpenWriteSessionAsync(), 0, 1);

        await Assert.ThrowsAsync<InvalidRequestException>(
            async () => await store.WriteOnceAsync(Operation.Put("k", "", new PutOptions { TimeToLive = Minute }), id));
    }

    private Task<KeyValueStore> OpenAsync() => KeyValueStore.OpenAsync(
        new() { Storage = new MemoryDirectory(), LeaseTimeProvider = _time, RequestTimeout = OneMember.RequestTime });
}
