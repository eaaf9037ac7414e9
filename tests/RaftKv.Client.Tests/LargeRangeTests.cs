using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Ranges whose values do not fit into one response.</summary>
public sealed class LargeRangeTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task Enumerations_and_mirrors_read_large_values_also_behind_small_ones(Home home)
    {
        await using RaftKvClient client = TestClient.Connect((await homes.AddressAsync(home)).Authority, static o => o.AnswerBytesMax = 400_000);
        string[] keys =
        [
            .. await FillAsync(client, "sizes/a", 2000, 1), .. await FillAsync(client, "sizes/b", 30, 30_000),
            .. await FillAsync(client, "sizes/c", 2, 390_000), .. await FillAsync(client, "sizes/d", 100, 1),
        ];

        await using Mirror mirror = await Mirror.OpenAsync(client, KeyRange.Prefix("sizes/"));

        Assert.Equal(keys, mirror.Present.Items.Keys.Order(StringComparer.Ordinal));
        Assert.Equal(keys, await KeysAsync("sizes/", limit: 0));
        Assert.Equal(keys[2000..2025], await KeysAsync("sizes/b", limit: 25));

        ValueTask<string[]> KeysAsync(string prefix, int limit) =>
            client.EnumerateAsync(KeyRange.Prefix(prefix), new RangeOptions { Limit = limit }).Select(static pair => pair.KeyText).ToArrayAsync();
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task An_enumeration_fails_at_a_single_value_that_exceeds_the_limit_of_a_response(Home home)
    {
        await using RaftKvClient client = TestClient.Connect((await homes.AddressAsync(home)).Authority, static o => o.AnswerBytesMax = 10_000);
        await FillAsync(client, "single/", 1, 20_000);

        RaftKvException error =
            await Assert.ThrowsAsync<RaftKvException>(async () => await client.EnumerateAsync(KeyRange.Prefix("single/")).CountAsync());

        Assert.Equal(RaftKvError.AnswerTooLarge, error.Error);
    }

    [Long]
    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task An_enumeration_holds_at_most_16_MiB_with_the_default_options(Home home)
    {
        await using RaftKvClient client = TestClient.Connect((await homes.AddressAsync(home)).Authority);
        await FillAsync(client, "held/", 70, 300_000);
        Assert.Equal(70, await client.EnumerateAsync(KeyRange.Prefix("held/")).CountAsync());
        long heldBytes = 0;

        // A closed client can yield only the page that it holds.
        await Assert.ThrowsAsync<RaftKvException>(async () =>
        {
            await foreach (KeyValue pair in client.EnumerateAsync(KeyRange.Prefix("held/")))
            {
                await client.DisposeAsync();
                heldBytes += pair.Value.Length;
            }
        });

        Assert.InRange(heldBytes, 1, 16 * 1024 * 1024);
        await (await homes.OpenAsync(home)).DeleteAsync(KeyRange.Prefix("held/"));
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_watch_replays_a_history_that_is_larger_than_a_response(Home home)
    {
        await using RaftKvClient client = TestClient.Connect((await homes.AddressAsync(home)).Authority, static o => o.AnswerBytesMax = 3_000_000);
        long start = (await client.PutAsync("replay", "")).Revision;
        string[] keys = await FillAsync(client, "replay/", 15, 300_000);

        string[] replayed = await client.WatchAsync(KeyRange.Prefix("replay/"), new Watch.WatchOptions { FromRevision = start })
            .SelectMany(static batch => batch.Events).Take(keys.Length).Select(static change => change.Current!.KeyText).ToArrayAsync();

        Assert.Equal(keys, replayed);
    }

    private static async Task<string[]> FillAsync(RaftKvClient client, string prefix, int count, int valueBytes)
    {
        string[] keys = [.. Enumerable.Range(0, count).Select(index => $"{prefix}{index:D4}")];
        byte[] value = new byte[valueBytes];
        foreach (string[] chunk in keys.Chunk(valueBytes > 1000 ? 1 : 100))
            await client.TransactAsync(Transaction.Always([.. chunk.Select(key => Operation.Put(key, value))]));
        return keys;
    }
}
