using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Optimistic transactions and typed views, wherever the store is.</summary>
public sealed partial class TypedTests(Homes homes)
{
    private static JsonTypeInfo<Account> Type => Json.Default.Account;

    [Long]
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Concurrent_transfers_preserve_the_total_and_average_at_most_three_attempts(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        for (int i = 0; i < 3; i++)
            await store.PutAsync($"bank/{i}", new Account(100), Type);
        int attempts = 0;

        await Task.WhenAll(Enumerable.Range(0, 30).Select(async task =>
        {
            for (int i = 0; i < 3; i++)
            {
                (string from, string to) = ($"bank/{(task + i) % 3}", $"bank/{(task + i + 1) % 3}");
                await store.TransactAsync(async bank =>
                {
                    Interlocked.Increment(ref attempts);
                    bank.Put(from, new Account((await bank.GetAsync(from, Type))!.Cents - task), Type);
                    bank.Put(to, new Account((await bank.GetAsync(to, Type))!.Cents + task), Type);
                });
            }
        }));

        RangeResult accounts = await store.RangeAsync(KeyRange.Prefix("bank/"));
        Assert.All(accounts.Items, pair => Assert.Equal((100, 61), (pair.ValueAs(Type)!.Cents, pair.Version)));
        Assert.InRange(attempts, 90, 270);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task An_optimistic_transaction_sees_one_revision_plus_its_own_writes_and_retries_on_conflict(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync("one/a", "old");
        List<string> seen = [];

        int last = await store.TransactAsync(async keys =>
        {
            string? a = await keys.GetAsync("one/a");
            if (seen.Count == 0)
                await store.TransactAsync(Transaction.Always(Operation.Put("one/a", "new"), Operation.Put("one/b", "new")));
            string?[] others = await Task.WhenAll(keys.GetAsync("one/b").AsTask(), keys.GetAsync("one/absent").AsTask());
            if (seen.Count == 1)
                await store.PutAsync("one/absent", "now");
            keys.Put("one/c", "mine");
            keys.Delete("one/a");
            seen.Add($"{a},{others[0]},{others[1]},{await keys.GetAsync("one/c")},{await keys.GetAsync("one/a")}");
            return seen.Count;
        });

        Assert.Equal(["old,,,mine,", "new,new,,mine,", "new,new,now,mine,"], seen);
        Assert.Equal(3, last);
        Assert.Null(await store.GetAsync("one/a"));
        Assert.Equal(1, (await store.GetAsync("one/c"))!.Version);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task An_optimistic_transaction_retries_when_its_revision_is_compacted(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        bool isFirst = true;

        string? read = await store.TransactAsync(async keys =>
        {
            await keys.GetAsync("compacted/a");
            if (Interlocked.Exchange(ref isFirst, false))
                await store.CompactAsync((await store.PutAsync("compacted/b", "there")).Revision);
            return await keys.GetAsync("compacted/b");
        });

        Assert.Equal("there", read);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task UpdateAsync_creates_changes_and_deletes_a_key_and_preserves_its_lease(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => store.UpdateAsync("short", Type, static old => new((old?.Cents ?? 0) + 1)).AsTask()));
        long lease = (await store.Leases.GrantAsync(Homes.LeaseTime)).Id;
        await store.PutAsync("short", "", new() { Lease = lease, KeepsValue = true });

        Assert.Equal(new Account(20), await store.UpdateAsync("short", Type, static old => new(old!.Cents * 2)));
        Assert.Equal(lease, (await store.GetAsync("short"))!.Lease);
        Assert.Null(await store.UpdateAsync("short", Type, static _ => null));
        Assert.Null(await store.GetAsync("short"));

        await store.PutAsync("short", "no JSON");
        JsonException wrong = await Assert.ThrowsAsync<JsonException>(async () => await store.UpdateAsync("short", Type, static old => old));
        Assert.Contains("'short'", wrong.Message, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_view_follows_its_prefix_and_lists_the_keys_that_it_cannot_deserialize(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync("view/ada", new Account(1), Type);
        await store.PutAsync("view/bad", "{");
        PrefixView<Account> view = await store.OpenViewAsync("view/", Type);
        await using IAsyncEnumerator<PrefixSnapshot<Account>> changes = view.FollowAsync().GetAsyncEnumerator();
        await changes.MoveNextAsync();
        PrefixSnapshot<Account> first = view.Current;

        await store.PutAsync("viewer", "elsewhere");
        TransactionResult written = await store.TransactAsync(Transaction.Always(
            Operation.Delete("view/ada"), Operation.Put("view/bad", new Account(2), Type), Operation.Put("view/eve", "[]")));

        PrefixSnapshot<Account> second = await view.WaitAsync(written.Revision);
        Assert.Equal([new("ada", new Account(1))], first.Items);
        Assert.Equal(["bad"], first.Unreadable.Keys);
        Assert.Equal([new("bad", new Account(2))], second.Items);
        Assert.Equal(["eve"], second.Unreadable.Keys);
        await changes.MoveNextAsync();
        Assert.Equal(second.Items, changes.Current.Items);
        await view.DisposeAsync();
        Assert.Throws<ObjectDisposedException>(() => view.Current);
    }

    [Fact]
    public async Task Every_put_overload_accepts_options_as_a_target_typed_new_expression()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        RaftKvClient client = (RaftKvClient)store;
        long id = (await store.Leases.GrantAsync(Homes.LeaseTime)).Id;
        byte[] bytes = [1];

        await store.PutAsync("new/1", "v", new() { Lease = id });
        await client.PutAsync("new/2", "v", new() { Lease = id }, TestContext.Current.CancellationToken);
        await store.PutAsync("new/3", bytes, new() { Lease = id });
        await client.PutAsync("new/4", bytes.AsMemory(), new() { Lease = id });
        await store.PutAsync("new/5"u8, "v"u8, new() { Lease = id });
        await store.PutAsync("new/6", new Account(1), Type, new() { Lease = id });
        await store.TransactAsync(Transaction.Always(
            Operation.Put("new/7", "v", new() { Lease = id }), Operation.Put("new/8", bytes, new() { Lease = id })));
        await store.TransactAsync(keys =>
        {
            keys.Put("new/9", "v", new() { Lease = id });
            return Task.CompletedTask;
        });

        Assert.Equal(9, (await store.Leases.GetAsync(id, withKeys: true))!.Keys.Count);
    }

    private sealed record Account(long Cents);

    [JsonSerializable(typeof(Account))]
    private sealed partial class Json : JsonSerializerContext;
}
