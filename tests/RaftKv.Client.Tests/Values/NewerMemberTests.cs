using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;

namespace RaftKv.Client.Tests.Values;

/// <summary>Source: docs/using/json.md, members that the type does not know. JSON is written with single quotes here.</summary>
public sealed class NewerMemberTests(Homes homes)
{
    private const string Lines = "{'Name':'a','Lines':[{'Sku':'x','Count':1,'New':1},{'Sku':'y','Count':1,'New':2}]}";

    private static JsonTypeInfo<Customer> Type => ShopJson.Default.Customer;

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task An_update_keeps_unknown_members_at_every_depth(Home home)
    {
        await AssertUpdateAsync("{'Name':'a','Email':'e','N':1.10}", _ => new("b"), "{'Name':'b','Email':'e','N':1.10}", home);
        await AssertUpdateAsync(
            "{'Name':'a','Home':{'City':'x','Zip':[1]},'Places':{'p':{'City':'x','Zip':2},'q':{'City':'y','Zip':3}}}",
            old => old with { Home = new("z"), Places = new() { ["q"] = new("z"), ["r"] = new("z") } },
            "{'Name':'a','Home':{'City':'z','Zip':[1]},'Places':{'q':{'City':'z','Zip':3},'r':{'City':'z'}}}", home);
        await AssertUpdateAsync(
            "{'Name':'a','Pet':{'$type':'dog','Name':'r','Tricks':1,'Age':3}}", old => old with { Pet = new Dog("r", 2) },
            "{'Name':'a','Pet':{'$type':'dog','Tricks':2,'Name':'r','Age':3}}", home);
    }

    [Fact]
    public async Task Unknown_members_follow_their_element_when_a_list_changes()
    {
        await AssertUpdateAsync(Lines, old => old with { Name = "b" }, Lines.Replace("'a'", "'b'", StringComparison.Ordinal));
        await AssertUpdateAsync(
            Lines, old => old with { Lines = [new("z", 1), old.Lines![1], old.Lines[0]] },
            "{'Name':'a','Lines':[{'Sku':'z','Count':1},{'Sku':'y','Count':1,'New':2},{'Sku':'x','Count':1,'New':1}]}");
        await AssertUpdateAsync(Lines, old => old with { Lines = [old.Lines![1]] }, "{'Name':'a','Lines':[{'Sku':'y','Count':1,'New':2}]}");
        await AssertUpdateAsync(
            Lines, old => old with { Lines = [old.Lines![1]], Shipped = [old.Lines[0]] },
            "{'Name':'a','Lines':[{'Sku':'y','Count':1,'New':2}],'Shipped':[{'Sku':'x','Count':1,'New':1}]}");
        await AssertUpdateAsync(
            "{'Name':'a','Rows':[{'Id':1,'Text':'x','New':1},{'Id':2,'Text':'y','New':2}]}", old => old with { Rows = [new(2, "z"), new(3, "x")] },
            "{'Name':'a','Rows':[{'Id':2,'Text':'z','New':2},{'Id':3,'Text':'x'}]}");
    }

    [Fact]
    public async Task An_update_throws_if_it_cannot_tell_which_element_has_the_unknown_members()
    {
        await AssertUpdateAsync(Lines, old => old with { Lines = [new("z", 1), old.Lines![1]] }, expected: null);
        await AssertUpdateAsync(Lines.Replace("'y'", "'x'", StringComparison.Ordinal), old => old with { Lines = [old.Lines![1]] }, expected: null);
    }

    [Fact]
    public async Task Unknown_members_never_pass_to_another_object_that_takes_their_place()
    {
        const string Places = "{'Name':'a','Places':{'p':{'City':'x','Zip':1},'q':{'City':'y','Zip':2}}}";
        const string Rows = "{'p':{'Id':1,'Text':'x','New':1},'q':{'Id':2,'Text':'y','New':2}}";

        await AssertUpdateAsync(Places, old => old with { Places = new() { ["p"] = new("y"), ["q"] = new("x") } }, expected: null);
        await AssertUpdateAsync(Places, old => old with { Places = new() { ["p"] = new("y") } }, expected: null);
        await AssertUpdateAsync(
            Places, old => old with { Places = new() { ["p"] = new("y"), ["q"] = new("y") } },
            Places.Replace("'x'", "'y'", StringComparison.Ordinal));
        await AssertUpdateAsync(
            Places, old => old with { Places = new() { ["r"] = new("x"), ["q"] = new("y") } },
            Places.Replace("'p'", "'r'", StringComparison.Ordinal));
        await AssertUpdateAsync(
            LossJson.Default.DictionaryStringRow, Rows, old => new() { ["p"] = old["q"], ["q"] = new(3, "z") },
            "{'p':{'Id':2,'Text':'y','New':2},'q':{'Id':3,'Text':'z'}}");
    }

    [Fact]
    public async Task Nothing_is_kept_of_a_removed_object_of_another_derived_type_or_of_another_casing()
    {
        await AssertUpdateAsync("{'Name':'a','Home':{'City':'x','Zip':1}}", old => old with { Home = null }, "{'Name':'a'}");
        await AssertUpdateAsync(
            "{'Name':'a','Pet':{'$type':'dog','Name':'r','Tricks':1,'Age':3}}", old => old with { Pet = new Cat("r") },
            "{'Name':'a','Pet':{'$type':'cat','Name':'r'}}");
        await AssertUpdateAsync("{'name':'a','email':'e'}", old => old with { Name = old.Name + "b" }, "{'Name':'ab','email':'e'}");
        await AssertUpdateAsync("{'Name':'a','name':'stale'}", old => old, "{'Name':'a'}");
    }

    [Fact]
    public async Task A_transaction_keeps_unknown_members_only_of_a_key_that_it_has_read_and_not_deleted()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        string[] keys = ["blind", "deleted", "plain", "range", "text", "twice"];
        foreach (string key in keys)
            await store.PutAsync($"newer-reads/{key}", Quoted("{'Name':'a','Email':'e'}"));

        await store.PutAsync("newer-reads/plain", new Customer("b"), Type);
        await store.TransactAsync(async transaction =>
        {
            await transaction.GetAsync("newer-reads/deleted", Type);
            transaction.Delete("newer-reads/deleted");
            await transaction.RangeAsync(KeyRange.Prefix("newer-reads/range"));
            await transaction.GetAsync("newer-reads/text");
            transaction.Put("newer-reads/twice", (await transaction.GetAsync("newer-reads/twice", Type))!, Type);
            foreach (string key in keys.Where(key => key != "plain"))
                transaction.Put($"newer-reads/{key}", new Customer("b"), Type);
        });

        Assert.Equal(
            [.. Enumerable.Repeat(Quoted("{'Name':'b'}"), 3), .. Enumerable.Repeat(Quoted("{'Name':'b','Email':'e'}"), 3)],
            (await store.RangeAsync(KeyRange.Prefix("newer-reads/"))).Items.Select(pair => pair.ValueText));
    }

    [Fact]
    public async Task Extension_data_decides_unless_it_is_null()
    {
        await AssertUpdateAsync(LossJson.Default.Extensible, "{'Name':'a','Email':'e'}", old => old with { Name = "b" }, "{'Name':'b','Email':'e'}");
        await AssertUpdateAsync(LossJson.Default.Extensible, "{'Name':'a','Email':'e'}", _ => new("b"), "{'Name':'b','Email':'e'}");
        await AssertUpdateAsync(LossJson.Default.Extensible, "{'Name':'a','Email':'e'}", old => old with { Others = [] }, "{'Name':'a'}");
    }

    [Fact]
    public Task A_policy_for_dictionary_keys_does_not_concern_extension_data()
    {
        JsonSerializerOptions options = new(LossJson.Default.Options) { DictionaryKeyPolicy = JsonNamingPolicy.CamelCase };
        JsonTypeInfo<Extensible> type = options.GetTypeInfo<Extensible>();

        return AssertUpdateAsync(type, "{'Name':'a','Email':'e'}", old => old, "{'Name':'a','Email':'e'}");
    }

    [Fact]
    public Task A_discriminator_that_the_contract_does_not_know_stays_first() => AssertUpdateAsync(
        ShopJson.Default.Cat, "{'$type':'cat','Name':'a','Age':1}", _ => new("b"), "{'$type':'cat','Name':'b','Age':1}");

    [Fact]
    public async Task An_update_with_preserved_references_throws_only_if_there_are_unknown_members()
    {
        JsonSerializerOptions options = new(ShopJson.Default.Options) { ReferenceHandler = ReferenceHandler.Preserve };
        JsonTypeInfo<Address> type = options.GetTypeInfo<Address>();

        await AssertUpdateAsync(type, "{'City':'a'}", _ => new("b"), "{'$id':'1','City':'b'}");
        await AssertUpdateAsync(type, "{'City':'a','Zip':1}", _ => new("b"), expected: null);
    }

    private static string Quoted(string json) => json.Replace('\'', '"');

    private Task AssertUpdateAsync(string stored, Func<Customer, Customer> update, string? expected, Home home = Home.Embedded) =>
        AssertUpdateAsync(Type, stored, update, expected, home);

    // Without an expected value, the call must throw and leave the key as it was.
    private async Task AssertUpdateAsync<T>(JsonTypeInfo<T> type, string stored, Func<T, T> update, string? expected, Home home = Home.Embedded)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        Func<Task>[] calls =
        [
            async () => await store.UpdateAsync("newer", type, old => update(old!)),
            async () => await store.TransactAsync(async keys => keys.Put("newer", update((await keys.GetAsync("newer", type))!), type)),
        ];
        foreach (Func<Task> call in calls)
        {
            await store.PutAsync("newer", Quoted(stored));
            if (expected is null)
                Assert.Contains("'newer'", (await Assert.ThrowsAsync<JsonException>(call)).Message, StringComparison.Ordinal);
            else
                await call();
            Assert.Equal(Quoted(expected ?? stored), (await store.GetAsync("newer"))!.ValueText);
        }
    }
}
