using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Values;

/// <summary>Source: docs/using/json.md, unions. JSON is written with single quotes here.</summary>
public sealed partial class UnionTests(Homes homes)
{
    private static Types Json => Types.Default;

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task Every_typed_write_stores_a_union_that_is_read_back_as_the_same_case(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        foreach (Payload payload in (Payload[])[5, "five", new Note("five"), default])
        {
            foreach (Func<Task> write in TypedWrites.Of(store, "union-stored", new Envelope("a", payload), Json.Envelope))
                await write();
            Assert.Equal(payload.Value, (await store.GetAsync("union-stored", Json.Envelope))!.Payload.Value);
        }
        await store.PutAsync("union-stored", new Pet(new Dog(2)), Json.Pet);
        Assert.Equal(new Dog(2), (await store.GetAsync("union-stored", Json.Pet)).Value);
        await store.PutAsync<Shape>("union-stored", new Circle(1), Json.Shape);
        Assert.Equal(new Circle(1), await store.GetAsync("union-stored", Json.Shape));
    }

    [Fact]
    public async Task A_union_is_refused_if_its_case_or_a_part_of_it_would_be_lost()
    {
        await AssertRefusedAsync(new Ambiguous(new Dog(1)), JsonSerializerOptions.Default.GetTypeInfo<Ambiguous>(), "Ambiguous .*Dog.*JsonUnion");
        await AssertRefusedAsync(new Misread(2L), JsonSerializerOptions.Default.GetTypeInfo<Misread>(), "Misread .*Int64.*JsonUnion");
        await AssertRefusedAsync(new Leaky(new Wallet().Add(100)), Json.Leaky, @"Leaky\.Cents .*setter");
        await AssertRefusedAsync(new Envelope("a", "tea \ud83c"), Json.Envelope, @"Envelope\.Payload .*surrogate");
    }

    [Fact]
    public async Task An_update_keeps_the_unknown_members_of_a_case_until_the_case_changes()
    {
        const string Stored = "{'Name':'a','Payload':{'Text':'x','New':1}}";
        await AssertUpdateAsync(Json.Envelope, Stored, old => old with { Payload = new Note("y") }, "{'Name':'a','Payload':{'Text':'y','New':1}}");
        await AssertUpdateAsync(Json.Envelope, Stored, old => old with { Payload = 5 }, "{'Name':'a','Payload':5}");
        await AssertUpdateAsync(Json.Pet, "{'Tricks':1,'New':1}", _ => new Dog(2), "{'Tricks':2,'New':1}");
        await AssertUpdateAsync(Json.Pet, "{'Tricks':1,'New':1}", _ => new Cat(9), "{'Lives':9}");
        await AssertUpdateAsync(
            Json.PayloadArray, "[1,{'Text':'x','New':1},null]", old => [old[2], old[1], old[0]], "[null,{'Text':'x','New':1},1]");
    }

    [Fact]
    public async Task A_case_is_read_in_another_casing()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);

        await store.PutAsync("union-casing", """{"name":"a","payload":{"text":"x"}}""");

        Assert.Equal(new Note("x"), (await store.GetAsync("union-casing", Json.Envelope))!.Payload.Value);
    }

    [Fact]
    public async Task The_readers_of_a_view_do_not_share_a_mutable_case()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await using PrefixView<Leaky> view = await store.OpenViewAsync("union-view/", Json.Leaky);
        await view.WaitAsync((await store.PutAsync("union-view/a", "{}")).Revision);

        Assert.NotSame(Assert.Single(view.Current.Items).Value.Value, Assert.Single(view.Current.Items).Value.Value);
    }

    private async Task AssertRefusedAsync<T>(T value, JsonTypeInfo<T> type, string message)
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        foreach (Func<Task> write in TypedWrites.Of(store, "union-refused", value, type))
            Assert.Matches(message, (await Assert.ThrowsAsync<ArgumentException>(write)).Message);
        Assert.Null(await store.GetAsync("union-refused"));
    }

    private async Task AssertUpdateAsync<T>(JsonTypeInfo<T> type, string stored, Func<T, T> update, string expected)
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await store.PutAsync("union-updated", stored.Replace('\'', '"'));
        await store.UpdateAsync("union-updated", type, old => update(old!));
        Assert.Equal(expected.Replace('\'', '"'), (await store.GetAsync("union-updated"))!.ValueText);
    }

    internal union Payload(int, string, Note);

    internal union Leaky(int, Wallet);

    internal union Ambiguous(Cat, Dog);

    [JsonUnion(TypeClassifier = typeof(JsonUnionTypeStructuralClassifier))]
    internal union Pet(Cat, Dog);

    [JsonUnion(TypeClassifier = typeof(AlwaysInt32))]
    internal union Misread(int, long);

    internal sealed record Envelope(string Name, Payload Payload);

    internal sealed record Note(string Text);

    internal sealed record Cat(int Lives);

    internal sealed record Dog(int Tricks);

    [JsonPolymorphic(InferClosedTypePolymorphism = true)]
    internal closed record Shape;

    internal sealed record Circle(int Radius) : Shape;

    internal sealed class AlwaysInt32 : JsonTypeClassifierFactory<Misread>
    {
        public override JsonTypeClassifier CreateJsonClassifier(JsonTypeClassifierContext context, JsonSerializerOptions options) =>
            static (ref _) => typeof(int);
    }

    [JsonSerializable(typeof(Envelope)), JsonSerializable(typeof(Pet)), JsonSerializable(typeof(Leaky)), JsonSerializable(typeof(Payload[]))]
    [JsonSerializable(typeof(Shape))]
    internal sealed partial class Types : JsonSerializerContext;
}
