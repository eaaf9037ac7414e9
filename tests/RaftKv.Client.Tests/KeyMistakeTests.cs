using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Calls that would act on other keys than the caller means, wherever the store is.</summary>
public sealed class KeyMistakeTests(Homes homes)
{
    private static readonly JsonTypeInfo<int> IntType = JsonSerializerOptions.Default.GetTypeInfo<int>();

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Paging_by_the_text_of_binary_keys_fails_and_names_the_cause(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange range = await PutBinaryKeysAsync(store, "binary-text/");

        KeyValue<int> typed = (await store.RangeAsync(range, IntType, new RangeOptions { Limit = 1 })).Items[^1];
        IReadOnlyList<KeyValue> pairs = (await store.RangeAsync(range)).Items;

        Assert.Equal(0, typed.Value);
        Assert.Matches("binary-text/.*not UTF-8.*KeyBytes", Assert.Throws<InvalidOperationException>(() => typed.Key).Message);
        Assert.Distinct(pairs.Select(static pair => pair.KeyText));
        Assert.Matches("not UTF-8", Assert.Throws<ArgumentException>(() => range.After(pairs[0].KeyText)).Message);
        Assert.Matches("not UTF-8", Assert.Throws<ArgumentException>(() => range.Before(pairs[0].KeyText)).Message);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Every_call_refuses_the_text_of_a_binary_key_as_a_key(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange range = await PutBinaryKeysAsync(store, "binary-named/");
        string text = (await store.RangeAsync(range)).Items[0].KeyText;
        Func<Task>[] calls =
        [
            async () => await store.DeleteAsync(text),
            async () => await store.DeleteAsync(KeyRange.Prefix(text)),
            async () => await store.DeleteAsync(KeyRange.Between(text, "binary-named0")),
            async () => await store.PutAsync(text, "value"),
            async () => await store.PutAsync(text, new byte[] { 1 }),
            async () => await store.PutAsync(text, 1, IntType),
            async () => await store.GetAsync(text),
            async () => await store.GetAsync(text, IntType),
            async () => await store.UpdateAsync(text, IntType, static count => count + 1),
            async () => await store.Counters.GetAsync(text),
            async () => await store.TransactAsync(Transaction.Always(Operation.Put(text, "value"))),
            async () => await store.TransactAsync(Transaction.Always(Operation.Delete(text))),
            async () => await store.TransactAsync(Transaction.When(Compare.Version(text).Equal(0))),
            async () => await store.TransactAsync(async transaction => await transaction.GetPairAsync(text)),
            async () => await store.TransactAsync(async transaction => transaction.Put(text, "value")),
            async () => await store.TransactAsync(async transaction => transaction.Delete(text)),
        ];

        await Assert.AllAsync(calls, static async call => Assert.Matches("not UTF-8", (await Assert.ThrowsAsync<ArgumentException>(call)).Message));

        Assert.Equal(7, await store.CountAsync(range));
        await store.PutAsync("binary-note", text);
        Assert.Equal(text, (await store.GetAsync("binary-note"))!.ValueText);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_binary_value_cannot_be_read_as_text(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        byte[] bytes = [0x08, 0x96, 0x01];
        await store.PutAsync("message/a", bytes);
        await store.Queues.EnqueueAsync("messages", bytes);
        await using QueueItem item = (await store.Queues.TakeAsync("messages"))!;
        KeyValue pair = (await store.GetAsync("message/a"))!;

        InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(async () =>
            await store.TransactAsync(static async transaction => transaction.Put("message/b", (await transaction.GetAsync("message/a"))!)));

        Assert.Matches("message/a.*not UTF-8.*GetPairAsync", refusal.Message);
        Assert.Null(await store.GetAsync("message/b"));
        Assert.Matches("message/a.*not UTF-8", Assert.Throws<InvalidOperationException>(() => pair.ValueText).Message);
        Assert.Throws<InvalidOperationException>(() => item.ValueText);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task An_optimistic_transaction_puts_a_copy_of_bytes(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);

        await store.TransactAsync(static async transaction =>
        {
            byte[] bytes = [0x08, 0x96, 0x01];
            transaction.Put("copied/a", bytes);
            bytes[0] = 0;
            transaction.Put("copied/b", (await transaction.GetPairAsync("copied/a"))!.Value);
            transaction.Put("copied/c", ""u8);
        });

        IReadOnlyList<KeyValue> pairs = (await store.RangeAsync(KeyRange.Prefix("copied/"))).Items;
        Assert.Equal(["089601", "089601", ""], pairs.Select(static pair => Convert.ToHexString(pair.Value.Span)));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Paging_by_the_bytes_of_keys_lists_every_record_once(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange range = await PutBinaryKeysAsync(store, "binary/");
        await store.PutAsync("binary/text", -1, IntType);
        List<int> listed = [];

        for (KeyRange rest = range; await store.RangeAsync(rest, IntType, new RangeOptions { Limit = 1 }) is { Items: [var item] };)
        {
            listed.Add(item.Value);
            rest = range.After(item.KeyBytes);
        }

        Assert.Equal(Enumerable.Range(-1, 8), listed);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_key_that_contains_the_replacement_character_is_ordinary_text(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        KeyRange range = KeyRange.Prefix("replaced/");
        await store.PutAsync("replaced/a\uFFFD", 1, IntType);
        await store.PutAsync("replaced/b", 2, IntType);

        string first = (await store.RangeAsync(range, IntType)).Items[0].Key;

        Assert.Equal(2, Assert.Single((await store.RangeAsync(range.After(first), IntType)).Items).Value);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Text_that_is_cut_inside_a_character_is_refused(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string cut = "cut/\U0001F600"[..^1];

        await Assert.ThrowsAsync<ArgumentException>(async () => await store.PutAsync(cut, "value"));
        await Assert.ThrowsAsync<ArgumentException>(async () => await store.PutAsync("cut/value", cut));
        await Assert.ThrowsAsync<ArgumentException>(async () => await store.GetAsync(cut));
        await Assert.ThrowsAsync<ArgumentException>(async () => await store.DeleteAsync(cut));
        await Assert.ThrowsAsync<ArgumentException>(async () => await store.TransactAsync(transaction =>
        {
            transaction.Put(cut, "value");
            return Task.CompletedTask;
        }));

        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("cut/")));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task An_empty_prefix_can_be_read_but_not_deleted(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync("kept", "");
        KeyRange unset = KeyRange.Prefix("");

        foreach (KeyRange range in (KeyRange[])[unset, KeyRange.Prefix(ReadOnlyMemory<byte>.Empty), unset.After("a"), unset.Before("z")])
        {
            InvalidRequestException refusal = await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.DeleteAsync(range));
            await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.TransactAsync(Transaction.Always(Operation.Delete(range))));

            Assert.Contains("KeyRange.All", refusal.Message, StringComparison.Ordinal);
            Assert.Contains((await store.RangeAsync(range, new RangeOptions { KeysOnly = true })).Items, static pair => pair.KeyText == "kept");
        }
        await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.DeleteAsync(KeyRange.From("")));
        await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.DeleteAsync(KeyRange.Between("", "z")));
        // The other tests share the store, so this deletion is in the branch that does not run.
        Assert.True((await store.TransactAsync(Transaction.Always().Else(Operation.Delete(KeyRange.All)))).Succeeded);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task The_lease_that_expiring_keys_share_cannot_be_revoked(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        PutOptions expiring = new() { TimeToLive = TimeSpan.FromHours(1) };
        await store.PutAsync("logins/ada", "", expiring);
        await store.PutAsync("logins/bob", "", expiring);
        await store.PutAsync("logins/ada", "changed", new PutOptions { KeepsLease = true });
        long lease = (await store.GetAsync("logins/ada"))!.Lease;

        InvalidRequestException refusal = await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.Leases.RevokeAsync(lease));

        Assert.Contains("Delete the key", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(2, await store.CountAsync(KeyRange.Prefix("logins/")));
    }

    private static async Task<KeyRange> PutBinaryKeysAsync(IKeyValueStore store, string prefix)
    {
        byte[][] suffixes = [[0x80], [0x81], [0xC3], [0xE2, 0x82], [0xF0, 0x9F], [0xFE], [0xFF, 0x41]];
        await store.TransactAsync(Transaction.Always(
            [.. suffixes.Select((suffix, index) => Operation.Put((byte[])[.. KeyRange.ToUtf8(prefix), .. suffix], KeyRange.ToUtf8($"{index}")))]));
        return KeyRange.Prefix(prefix);
    }
}
