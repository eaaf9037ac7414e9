using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Values;

/// <summary>Source: docs/using/json.md, values that are refused.</summary>
public sealed class LossTests(Homes homes)
{
    private static LossJson Json => LossJson.Default;

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task Every_typed_write_refuses_a_member_that_would_not_be_read_back(Home home)
    {
        await AssertRefusedAsync(home, new Wallet().Add(100), Json.Wallet, @"Wallet\.Cents .*setter");
        await AssertRefusedAsync(home, new WithField { Cents = 100 }, Json.WithField, @"WithField\.Cents .*\[JsonInclude\]");
        await AssertRefusedAsync(home, new WithTuple((1, 2)), Json.WithTuple, @"WithTuple\.Point\.Item1 .*record");
        await AssertRefusedAsync(home, new Basket().Add("tea"), Json.Basket, @"Basket\.contents .*\[JsonIgnore\]");
        await AssertRefusedAsync(home, new WithObject(5), Json.WithObject, @"WithObject\.Anything .*JsonElement");
        await AssertRefusedAsync(home, new WithStack(new([1, 2])), Json.WithStack, @"WithStack\.Undo .*List<T>");
        await AssertRefusedAsync(home, new WithInitialValue { Retries = 0 }, Json.WithInitialValue, @"WithInitialValue\.Retries .*Never");
        await AssertRefusedAsync(home, new WithUnboundConstructor(1), Json.WithUnboundConstructor, "WithUnboundConstructor .*constructor");
        await AssertRefusedAsync(home, new WithList(new TaggedList { Tag = "a" }), Json.WithList, @"WithList\.Numbers\.Tag ");
        await AssertRefusedAsync(home, new Gauge { Max = 100, Value = 50 }, Json.Gauge, @"Gauge\.Value .*JsonPropertyOrder");
        await AssertRefusedAsync(home, new Digest("a"), Json.Digest, @"Digest\.Text .*constructor");
        await AssertRefusedAsync(home, new System.Numerics.Complex(1, 2), Json.Complex, "JsonConverter for Complex");
        await AssertRefusedAsync(home, new Sale("tea \ud83c", 1), ShopJson.Default.Sale, @"Sale\.Item .*surrogate");
    }

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task Every_typed_write_refuses_a_derived_type_without_a_discriminator(Home home)
    {
        CardPayment card = new(100, "4111");

        await AssertRefusedAsync(home, card, Json.Payment, @"Payment .*CardPayment.*\[JsonDerivedType");
        await AssertRefusedAsync(home, new Invoice(card, [], []), Json.Invoice, @"Invoice\.First .*CardPayment");
        await AssertRefusedAsync(home, new Invoice(null, [new(1), card], []), Json.Invoice, @"Invoice\.Others\[\] .*CardPayment");
        await AssertRefusedAsync(home, new Invoice(null, [], new() { ["a"] = card }), Json.Invoice, @"Invoice\.ByName\[\] .*CardPayment");
        await AssertRefusedAsync(home, new Fish("Wanda", 5), ShopJson.Default.Pet, "Pet .*Fish.*discriminator");
    }

    [Fact]
    public async Task Computed_ignored_constructed_and_converted_members_are_accepted()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        Unusual value = new("ada") { Cents = 5, Note = "not stored", Wallet = new Wallet().Add(7), Anything = JsonElement.Parse("[1]") };
        value.Changed += (_, _) => { };

        await store.PutAsync("whole/unusual", value, Json.Unusual);
        await store.PutAsync("whole/dog", new Dog("Rex", 2), ShopJson.Default.Pet);
        await store.PutAsync("whole/sale", new Sale("\ufffd \ud83c\udf75", 1), WriteOnlyJson.Default.Sale);
        await store.PutAsync("whole/text", new Sale("\ufffd \ud83c\udf75", 1), ShopJson.Default.Sale);
        Unusual read = (await store.UpdateAsync("whole/unusual", Json.Unusual, old => old))!;

        Assert.Equal(("ADA", 3, 5, 7, "[1]"), (read.Upper, read.Length, read.Cents, read.Wallet!.Cents, read.Anything!.ToString()));
        Assert.Equal(new Dog("Rex", 2), await store.GetAsync("whole/dog", ShopJson.Default.Pet));
        Assert.Equal(await store.GetAsync("whole/text", ShopJson.Default.Sale), await store.GetAsync("whole/sale", ShopJson.Default.Sale));
    }

    [Fact]
    public async Task A_stored_value_of_a_lossy_type_stays_readable_and_an_update_does_not_erase_it()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await store.PutAsync("lossy/wallet", """{"Cents":100}""");

        Assert.NotNull(await store.GetAsync("lossy/wallet", Json.Wallet));
        JsonException refusal =
            await Assert.ThrowsAsync<JsonException>(async () => await store.UpdateAsync("lossy/wallet", Json.Wallet, old => old));

        Assert.Matches(@"'lossy/wallet'.*Wallet\.Cents.*setter", refusal.Message);
        Assert.Equal("""{"Cents":100}""", (await store.GetAsync("lossy/wallet"))!.ValueText);
    }

    private async Task AssertRefusedAsync<T>(Home home, T value, JsonTypeInfo<T> type, string message)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string name = $"refused-{type.Type.Name}";
        foreach (Func<Task> write in TypedWrites.Of(store, name, value, type))
            Assert.Matches(message, (await Assert.ThrowsAsync<ArgumentException>(write)).Message);
        Assert.Null(await store.GetAsync(name));
        Assert.Equal(0, (await store.Queues.GetStatusAsync(name)).Depth);
    }
}
