using RaftKv.Raft;
using RaftKv.Watch;

namespace RaftKv.Tests;

/// <summary>Source: docs/internals/repair.md, states that differ: three stores over real sockets, one of which holds what nobody wrote.</summary>
public sealed class AttestationTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory(Timeout = 900_000)]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task A_diverged_store_is_rebuilt_while_the_other_members_keep_serving(bool leads)
    {
        await using Trio trio = await Trio.OpenAsync(attestationInterval: TimeSpan.FromMilliseconds(40));
        NodeId leader = await trio.Stores[0].WaitForLeaderAsync(Cancel);
        int odd = (int)(leads ? leader.Value : leader.Value % 3 + 1) - 1;
        int writes = await PutAsync(trio, odd, 0, 200);
        await trio.Stores[odd].DisposeAsync();
        trio.Change(odd, batch => batch.Put("k7"u8, "nobody wrote this"u8));
        await trio.ReopenAsync(odd);
        if (leads)
            await trio.LeadAsync(odd);
        writes = await RebuiltAsync(trio, odd, writes);
        Assert.Contains(trio.Log.Lines, line => line.Contains($"Node {odd + 1}, group 0: its state differs", StringComparison.Ordinal));
        for (int i = 0; i < writes; i++)
            Assert.Equal($"value {i}", (await ReadAsync(trio.Stores[odd], $"k{i}"))!.ValueText);
        Assert.Equal(trio.Stores[(odd + 1) % 3].Hash(writes), trio.Stores[odd].Hash(writes));
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task A_member_without_a_recent_checkpoint_makes_one_to_rebuild_another_member()
    {
        const int Puts = 6000;
        const int Odd = 2;
        await using Trio trio = await Trio.OpenAsync(logBytesKeptMax: 0, TimeSpan.FromMilliseconds(40));
        foreach (int location in (int[])[0, 1])
        {
            await trio.Stores[location].DisposeAsync();
            trio.WithoutCheckpoints.Add(location);
            await trio.ReopenAsync(location);
        }
        await PutManyAsync(trio, Puts);
        await trio.Stores[Odd].DisposeAsync();
        trio.Change(Odd, batch => batch.Put("k7"u8, "nobody wrote this"u8));
        await trio.ReopenAsync(Odd);
        await RebuiltAsync(trio, Odd, Puts);
        Assert.Equal("value 7", (await ReadAsync(trio.Stores[Odd], "k7"))!.ValueText);
    }

    [Slow]
    [Theory(Timeout = 900_000)]
    [InlineData("read", false)]
    [InlineData("read", true, Traits = ["Category", "Long"])]
    [InlineData("watch", false, Traits = ["Category", "Long"])]
    [InlineData("write", false, Traits = ["Category", "Long"])]
    [InlineData("write", true, Traits = ["Category", "Long"])]
    [InlineData("compaction", false, Traits = ["Category", "Long"])]
    [InlineData("transfer", true, Traits = ["Category", "Long"])]
    public async Task A_member_that_finds_damage_in_its_store_is_rebuilt_without_a_restart(string finder, bool leads)
    {
        const int Odd = 1;
        await using Trio trio = await Trio.OpenAsync(logBytesKeptMax: 0, attestationInterval: TimeSpan.Zero);
        // A member needs a snapshot only once it has released log, which takes thousands of entries.
        int writes = await PutManyAsync(trio, finder == "transfer" ? 10_000 : 3000);
        if (finder == "compaction")
            await PutManyAsync(trio, writes);
        await trio.Stores[Odd].DisposeAsync();
        trio.Damage(Odd, "value 700"u8);
        await trio.ReopenAsync(Odd);
        await trio.LeadAsync(leads ? Odd : 0);
        Assert.False(WasRebuilt(trio));

        await FindDamageAsync(trio, Odd, finder, writes);

        await Until.True(
            () => trio.Log.Lines.Any(line => line.Contains($"Node {Odd + 1}, group 0 was rebuilt", StringComparison.Ordinal)),
            "the member is rebuilt");
        Assert.Equal("value 700", (await ReadAsync(trio.Stores[Odd], "k700"))!.ValueText);
        Assert.False(trio.Stores[Odd].Completion.IsCompleted);
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task A_member_whose_store_cannot_be_opened_is_rebuilt_and_keeps_the_damaged_file()
    {
        const int Odd = 1;
        await using Trio trio = await Trio.OpenAsync(logBytesKeptMax: 0, TimeSpan.Zero);
        int writes = await PutManyAsync(trio, 10_000);
        // With its whole log it would need nobody else.
        await trio.UntilLogIsShorterAsync(Odd, writes);
        await trio.Stores[Odd].DisposeAsync();
        string file = trio.Cut(Odd);

        await trio.ReopenAsync(Odd);

        writes = await RebuiltAsync(trio, Odd, writes);
        Assert.Equal("value 7", (await ReadAsync(trio.Stores[Odd], "k7"))!.ValueText);
        Assert.Equal(100, new FileInfo(file + ".damaged").Length);
        // The writes went through another member.
        await trio.UntilReachedAsync(writes);
        Assert.Equal(trio.Stores[0].Hash(writes), trio.Stores[Odd].Hash(writes));
    }

    [Fact(Timeout = 900_000)]
    public async Task A_member_whose_store_cannot_be_opened_replays_its_own_log_if_that_is_complete()
    {
        const int Odd = 1;
        await using Trio trio = await Trio.OpenAsync(attestationInterval: TimeSpan.Zero);
        int writes = await PutManyAsync(trio, 100);
        await trio.Stores[Odd].DisposeAsync();
        trio.Cut(Odd);

        await trio.ReopenAsync(Odd);

        Assert.Equal("value 7", (await ReadAsync(trio.Stores[Odd], "k7"))!.ValueText);
        Assert.Equal(trio.Stores[0].Hash(writes), trio.Stores[Odd].Hash(writes));
        Assert.False(WasRebuilt(trio));
    }

    private static async Task FindDamageAsync(Trio trio, int odd, string finder, int writes)
    {
        KeyValueStore damaged = trio.Stores[odd];
        switch (finder)
        {
            case "read":
                await Assert.ThrowsAsync<RaftKvException>(() => Patient.QueryAsync(() => damaged.GetAsync("k700", cancellationToken: Cancel)));
                break;
            case "watch":
                IAsyncEnumerable<WatchBatch> history = damaged.WatchAsync(KeyRange.Prefix("k700"), new WatchOptions { FromRevision = 2 }, Cancel);
                await Assert.ThrowsAsync<RaftKvException>(() => history.CountAsync(Cancel).AsTask());
                break;
            case "write":
                await PutAsync(trio.Stores[0], 700);
                await PutManyAsync(trio, writes);
                break;
            case "compaction":
                await trio.Stores[0].CompactAsync(2 * writes, Cancel);
                break;
            default:
                // The third member loses its store, and asks the leader first.
                await trio.UntilLogIsShorterAsync(2, writes);
                await trio.Stores[2].DisposeAsync();
                trio.Cut(2);
                await trio.ReopenAsync(2);
                break;
        }
    }

    private static bool WasRebuilt(Trio trio) =>
        trio.Log.Lines.Any(line => line.Contains("was rebuilt from another member", StringComparison.Ordinal));

    private static async Task<int> RebuiltAsync(Trio trio, int odd, int writes)
    {
        await Until.True(
            async () =>
            {
                writes = await PutAsync(trio, odd, writes, 10);
                return WasRebuilt(trio);
            },
            "the member is rebuilt from another's state");
        return writes;
    }

    private static async Task<int> PutManyAsync(Trio trio, int count)
    {
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(500))
            await Task.WhenAll(numbers.Select(n => PutAsync(trio.Stores[0], n)));
        // So that the one that is stopped next has them too.
        await trio.UntilReachedAsync(count + 1);
        return count;
    }

    private static async Task<int> PutAsync(Trio trio, int odd, int from, int count)
    {
        for (int i = from; i < from + count; i++)
            await PutAsync(trio.Stores[(odd + 1) % 3], i);
        return from + count;
    }

    // Made twice it writes the same.
    private static Task<PutResult> PutAsync(KeyValueStore store, int number) =>
        Patient.QueryAsync(() => store.PutAsync($"k{number}", $"value {number}", cancellationToken: Cancel));

    // It goes on in its own time.
    private static Task<KeyValue?> ReadAsync(KeyValueStore store, string key) =>
        Patient.QueryAsync(() => store.GetAsync(key, cancellationToken: Cancel), isRepaired: true);
}
