using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Leases;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary><see cref="PutOptions.TimeToLive"/>, wherever the store is.</summary>
[Collection(nameof(WaitingTests))]
public sealed class TimeToLiveTests(Homes homes)
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Every_put_API_gives_each_key_its_own_TTL(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        JsonTypeInfo<int> number = JsonSerializerOptions.Default.GetTypeInfo<int>();
        static PutOptions Hours(int hours) => new() { TimeToLive = hours * Hour };
        Transaction inner = Transaction.When(Compare.Version("ttl/none").Greater(0))
            .Then(Operation.Put("ttl/never", "", Hours(9))).Else(Operation.Get("ttl/1"), Operation.Put("ttl/3", "", Hours(3)));

        await store.PutAsync("ttl/1", "", Hours(1));
        await store.TransactAsync(Transaction.Always(Operation.Put("ttl/0", ""), Operation.Nested(inner), Operation.Put("ttl/2", "", Hours(2))));
        await store.PutAsync("ttl/4", 1, number, Hours(4));
        await store.UpdateAsync("ttl/4", number, static value => value + 1);
        await store.TransactAsync(static transaction =>
        {
            transaction.Put("ttl/5", "", Hours(5));
            return Task.CompletedTask;
        });
        await store.PutAsync("ttl/6", "kept", Hours(1));
        await store.PutAsync("ttl/6", "", new PutOptions { KeepsValue = true, TimeToLive = 6 * Hour });

        IReadOnlyList<KeyValue> pairs = (await store.RangeAsync(KeyRange.Prefix("ttl/"))).Items;
        Assert.Equal((7, 0, "kept"), (pairs.Count, pairs[0].Lease, pairs[6].ValueText));
        for (int hours = 1; hours < pairs.Count; hours++)
            Assert.InRange((await store.Leases.GetAsync(pairs[hours].Lease))!.TimeToLive, hours * Hour, hours * Hour * 1.2);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_key_expires_unless_a_later_put_removes_its_TTL(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        // A call on a busy machine may take longer than this, and is then refused.
        PutOptions brief = new() { TimeToLive = TimeSpan.FromSeconds(1) };
        Transaction both = Transaction.Always(Operation.Put("brief/gone", "", brief), Operation.Put("brief/kept", "", brief));
        long start = 0;
        await Until.True(
            async () =>
            {
                start = TimeProvider.System.GetTimestamp();
                return await Record.ExceptionAsync(async () => await store.TransactAsync(both)) is not RaftKvException { Error: RaftKvError.Timeout };
            },
            "the keys are written");
        await store.PutAsync("brief/kept", "");

        await Until.True(async () => await store.GetAsync("brief/gone") is null, "the key expires");

        Assert.True(TimeProvider.System.GetElapsedTime(start) >= brief.TimeToLive);
        Assert.NotNull(await store.GetAsync("brief/kept"));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_TTL_that_is_out_of_range_or_combined_with_a_lease_is_rejected(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        (PutOptions Options, RequestError Error)[] cases =
        [
            (new() { TimeToLive = TimeSpan.Zero }, RequestError.TimeToLiveOutOfRange),
            (new() { TimeToLive = Timeout.InfiniteTimeSpan }, RequestError.TimeToLiveOutOfRange),
            (new() { TimeToLive = TimeSpan.MaxValue }, RequestError.TimeToLiveOutOfRange),
            (new() { TimeToLive = Hour, Lease = 1 }, RequestError.Contradiction),
            (new() { TimeToLive = Hour, KeepsLease = true }, RequestError.Contradiction),
        ];
        foreach ((PutOptions options, RequestError error) in cases)
        {
            Transaction nested = Transaction.Always(Operation.Nested(Transaction.Always(Operation.Put("refused", "", options))));
            Assert.Equal(error, (await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.PutAsync("refused", "", options))).Error);
            Assert.Equal(error, (await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.TransactAsync(nested))).Error);
        }
        await store.PutAsync("longest", "", new PutOptions { TimeToLive = ILeases.TimeToLiveMax });
        Assert.NotNull(await store.GetAsync("longest"));
    }
}
