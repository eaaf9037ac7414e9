using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Values;

/// <summary>Source: docs/using/json.md, values that are refused.</summary>
public sealed partial class ReadBackTests(Homes homes)
{
    public static MatrixTheoryData<string, bool> Rows => new(ReadBackRows.With(JsonSerializerOptions.Default).Keys, [false, true]);

    [Theory, MemberData(nameof(Rows))]
    public async Task Every_typed_write_is_judged_by_what_is_read_back(string row, bool isGenerated)
    {
        JsonSerializerOptions options = isGenerated ? ReadBackRows.RowJson.Default.Options : JsonSerializerOptions.Default;

        await ReadBackRows.With(options)[row](await homes.OpenAsync(Home.Embedded), $"read-back-{row}-{isGenerated}");
    }

    [Fact]
    public void A_collection_may_come_back_in_another_order_if_it_has_none_or_its_comparer_decides()
    {
        int[] numbers = [.. Enumerable.Range(0, 200)];
        IComparer<int> descending = Comparer<int>.Create(static (left, right) => right - left);

        Assert.Null(RefusalOf(new SortedSet<int>(numbers, descending)));
        Assert.Null(RefusalOf(new SortedDictionary<int, Row>(numbers.ToDictionary(n => n, n => new Row(n, "a")), descending)));
        Assert.Null(RefusalOf(new ConcurrentDictionary<string, int>(1, numbers.ToDictionary(n => $"k{n}"), StringComparer.OrdinalIgnoreCase)));
        Assert.Null(RefusalOf(numbers.Select(n => new Unusual($"{n}")).ToImmutableHashSet()));
        Assert.Matches(@"\[\]\.Cents .*setter", RefusalOf(numbers.Select(n => new Wallet().Add(n / 199)).ToImmutableHashSet()));
    }

    [Fact]
    public void A_query_that_yields_other_items_each_time_is_judged_by_its_items()
    {
        int calls = 0;

        Assert.Null(RefusalOf(Enumerable.Range(0, 3).Select(_ => new Row(calls++, "a"))));
        Assert.Matches(@"\[\]\.Cents .*setter", RefusalOf(Enumerable.Range(0, 3).Select(_ => new Wallet().Add(++calls))));
    }

    [Fact]
    public void A_converter_need_not_read_what_it_writes_but_the_members_beside_it_are_checked()
    {
        JsonSerializerOptions converting = new(JsonSerializerOptions.Default) { Converters = { new WriteOnlyConverter() } };

        Assert.Null(RefusalOf(new Exported<int>(Guid.NewGuid(), 1)));
        Assert.Null(RefusalOf(new List<Guid?> { Guid.NewGuid() }, converting));
        Assert.Null(RefusalOf(new Dictionary<Guid, int> { [Guid.NewGuid()] = 1 }, converting));
        Assert.Matches(@"Exported\.Other\.Cents ", RefusalOf(new Exported<Wallet>(Guid.NewGuid(), new Wallet().Add(1))));
        Assert.Matches(@"Exported\.Other\.Id ", RefusalOf(new Exported<ReadBackRows.Ticket>(Guid.NewGuid(), new())));
    }

    [Fact]
    public void A_context_that_cannot_read_is_not_checked() =>
        Assert.Null(RefusalOf(new List<ReadBackRows.Login> { new("a") }, WriteOnlyLists.Default.Options));

    [Fact]
    public void A_cycle_is_accepted_if_it_is_preserved_and_refused_if_it_is_cut()
    {
        Link link = new();
        link.Next = link;

        Assert.Null(RefusalOf(link, new(JsonSerializerOptions.Default) { ReferenceHandler = ReferenceHandler.Preserve }));
        Assert.Matches(
            @"Link\.Next .*Preserve", RefusalOf(link, new(JsonSerializerOptions.Default) { ReferenceHandler = ReferenceHandler.IgnoreCycles }));
    }

    [Fact]
    public void A_cycle_that_cannot_be_read_is_refused()
    {
        Ring ring = new([]);
        ring.Members.Add(ring);

        Assert.Matches(
            "cannot be deserialized", RefusalOf(ring, new(JsonSerializerOptions.Default) { ReferenceHandler = ReferenceHandler.Preserve }));
    }

    [Fact]
    public void A_modified_contract_is_judged_by_the_object_that_it_restores()
    {
        Link link = new() { Name = "a" };

        Assert.Null(RefusalOf(link, Modifying(static name =>
        {
            name.Get = static owner => $"{Guid.NewGuid():N}{((Link)owner).Name}";
            name.Set = static (owner, text) => ((Link)owner).Name = ((string)text!)[32..];
        })));
        Assert.Matches(@"Link\.Name ", RefusalOf(link, Modifying(static name => name.Get = static _ => "***")));
        Assert.Matches(@"Link\.Name is omitted", RefusalOf(link, Modifying(static name => name.ShouldSerialize = static (_, _) => false)));

        static JsonSerializerOptions Modifying(Action<JsonPropertyInfo> modify) => new()
        {
            TypeInfoResolver = new DefaultJsonTypeInfoResolver().WithAddedModifier(
                info => info.Properties.Where(static property => property.Name == nameof(Link.Name)).ToList().ForEach(modify)),
        };
    }

    [Fact]
    public void Half_of_a_surrogate_pair_is_refused_in_a_key_and_in_a_node()
    {
        Assert.Contains("surrogate", RefusalOf(new Dictionary<string, int> { ["\ud83c"] = 1 }), StringComparison.Ordinal);
        Assert.Contains("surrogate", RefusalOf(new JsonObject { ["a"] = new JsonArray("\ud83c") }), StringComparison.Ordinal);
        Assert.Null(RefusalOf(new JsonObject { ["a"] = new JsonArray("\ufffd", Guid.NewGuid(), 1.5, null) }));
    }

    [Fact]
    public async Task An_update_throws_if_the_members_that_it_keeps_would_change_what_is_read()
    {
        const string Stored = """{"Size":1,"Depth":1}""";
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await store.PutAsync("read-back-kept", Stored);

        JsonException refusal = await Assert.ThrowsAsync<JsonException>(
            async () => await store.UpdateAsync("read-back-kept", JsonSerializerOptions.Default.GetTypeInfo<Parcel>(), _ => new Flat(2)));

        Assert.Matches("'read-back-kept'.*Flat", refusal.Message);
        Assert.Equal(Stored, (await store.GetAsync("read-back-kept"))!.ValueText);
    }

    private static string? RefusalOf<T>(T value, JsonSerializerOptions? options = null)
    {
        options ??= JsonSerializerOptions.Default;
        options.MakeReadOnly();
        Exception? refusal = Record.Exception(() => Transactions.Operation.Put("key", value, options.GetTypeInfo<T>()));
        return refusal is null ? null : Assert.IsType<ArgumentException>(refusal).Message;
    }

    private sealed record Exported<T>([property: JsonConverter(typeof(WriteOnlyConverter))] Guid Id, T Other);

    private sealed record Ring(List<Ring> Members);

    private sealed class Link
    {
        public string? Name { get; set; }

        public Link? Next { get; set; }
    }

    [JsonPolymorphic(TypeClassifier = typeof(BySize)), JsonDerivedType(typeof(Flat), "flat"), JsonDerivedType(typeof(Bulky), "bulky")]
    private abstract record Parcel;

    private sealed record Flat(int Size) : Parcel;

    private sealed record Bulky(int Size) : Parcel;

    private sealed class BySize : JsonTypeClassifierFactory<Parcel>
    {
        public override JsonTypeClassifier CreateJsonClassifier(JsonTypeClassifierContext context, JsonSerializerOptions options) =>
            static (ref reader) => JsonElement.ParseValue(ref reader) is var json && json.TryGetProperty("Depth", out _)
                && json.GetProperty("Size").GetInt32() > 1 ? typeof(Bulky) : typeof(Flat);
    }

    private sealed class WriteOnlyConverter : JsonConverter<Guid>
    {
        public override Guid Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => throw new InvalidDataException();

        public override Guid ReadAsPropertyName(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            throw new InvalidDataException();

        public override void Write(Utf8JsonWriter writer, Guid value, JsonSerializerOptions options) => writer.WriteStringValue(value);
    }

    [JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Serialization), JsonSerializable(typeof(List<ReadBackRows.Login>))]
    internal sealed partial class WriteOnlyLists : JsonSerializerContext;
}
