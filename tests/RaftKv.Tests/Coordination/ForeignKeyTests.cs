using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>A primitive never takes or changes a key that the application wrote.</summary>
public sealed class ForeignKeyTests
{
    [Theory]
    [InlineData("text", false)]
    [InlineData("1000000", false)]
    [InlineData("1", false)]
    [InlineData("1", true)]
    public void A_barrier_works_beside_a_record_with_its_name(string value, bool isCompacted) => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        long revision = (await store.PutAsync("start", value)).Revision;
        if (isCompacted)
            await store.CompactAsync((await store.PutAsync("other", "")).Revision);

        for (int round = 0; round < 2; round++)
        {
            Task first = store.Barriers.SignalAndWaitAsync("start", 2).AsTask();
            await Task.WhenAny(first, LockTests.UntilInLineAsync(member, "start", 1 + round));
            await member.SettleAsync();
            Assert.False(first.IsCompleted, $"The barrier did not wait. {first.Exception?.InnerException?.Message}");
            await Task.WhenAll(first, store.Barriers.SignalAndWaitAsync("start", 2).AsTask());

            KeyValue record = (await store.GetAsync("start"))!;
            Assert.Equal((value, revision), (record.ValueText, record.ModRevision));
        }
    });

    [Fact]
    public void A_barrier_keeps_its_marker_where_earlier_releases_read_it() => SimulatedMember.Run(async member =>
    {
        for (int round = 1; round <= 3; round++)
        {
            long arrival = await member.Store.ReadBarrierAsync() + 1;
            await member.Store.Barriers.SignalAndWaitAsync("start", 1);

            Assert.Equal($"{arrival}", (await member.Store.GetAsync("start"))!.ValueText);
        }
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_release_does_not_delete_a_record_that_replaced_the_holders_key(bool disposes) => SimulatedMember.Run(async member =>
    {
        LockHandle held = await member.Store.Locks.AcquireAsync("job");
        await member.Store.PutAsync(held.WaitEntry.Key, "record"u8.ToArray());

        if (disposes)
            await held.DisposeAsync();
        else
            Assert.Equal(ReleaseOutcome.Lost, await held.ReleaseAsync());

        Assert.Equal("record", (await member.Store.GetAsync(held.WaitEntry.Key))?.ValueText);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Unrelated_keys_among_the_waiters_keys_stay_unchanged_and_do_not_hide_the_holder(bool omitsLeases) =>
        SimulatedMember.Run(async member =>
        {
            InterposedClient store = new(member.Store) { OmitsLeases = omitsLeases };
            string[] records = [.. Enumerable.Range(0, 200).Select(static number => $"job/{number:d3}")];
            await member.PutAsync(records[..100]);
            LockHandle held = await store.Locks.AcquireAsync("job");
            await member.PutAsync(records[100..]);
            LockOptions hasty = new() { WaitTimeout = TimeSpan.FromMilliseconds(1) };

            Assert.Null(await store.Locks.AcquireOrDefaultAsync("job", hasty));
            Assert.Null(await store.Locks.TryAcquireAsync("job", new LockOptions { Shared = true }));
            Assert.Null(await store.Semaphores.AcquireOrDefaultAsync("job", 1, hasty));
            Assert.Equal(held.FencingToken, (await store.Elections.GetLeaderAsync("job"))?.FencingToken);
            await held.DisposeAsync();

            Assert.Equal(records, (await member.Store.RangeAsync(KeyRange.Prefix("job/"))).Items.Select(static pair => pair.ValueText));
        });
}
