using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Text.RegularExpressions;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Values;

/// <summary>Values whose fate only a copy shows. RaftKv.NativeValues also runs them, as native code and without a test framework.</summary>
internal static partial class ReadBackRows
{
    /// <summary>Each row takes a store and a name for its key and queue, and throws if it fails.</summary>
    public static Dictionary<string, Func<IKeyValueStore, string, Task>> With(JsonSerializerOptions options) => new()
    {
        ["number-as-string"] = Refused(options, new Ticket { Id = 5 }, @"Ticket\.Id .*AllowReadingFromString"),
        ["object-key"] = Refused(options, new Lookup(new() { ["a"] = "b" }), @"Lookup\.Names\[\] is declared as object"),
        ["reserved-name"] = Refused<Document>(options, new Letter { Schema = "v1" }, @"Document\.Schema cannot be deserialized"),
        ["hashing-record"] = Refused(options, new Login("secret"), @"Login\.Password .*constructor"),
        ["adding-constructor"] = Refused(options, new Journal([]), @"Journal\.Entries .*constructor"),
        ["extension-key"] = Refused(
            options, new Article { Title = "a", Others = new() { ["Title"] = JsonElement.Parse("\"b\"") } }, @"Article\.Others .*name of a property"),
        ["get-only-list"] = Refused(options, new Cart { Items = { "tea" } }, @"Cart\.Items .*setter"),
        ["omitted-null"] = async (store, name) =>
        {
            Func<IKeyValueStore, string, Task> refused = Refused(options, new Plan(isTrial: true) { Days = null }, @"Plan\.Days .*Never");
            await refused(store, name);
            await Accepted(options, new Plan(isTrial: false), static plan => plan.Days is null)(store, $"{name}-harmless");
            await refused(store, name);
        },
        ["current-time"] = Accepted(options, new Clock("a"), static clock => clock.Name == "a"),
        ["classifier"] = Accepted<Figure>(options, new Disc(2), static figure => figure == new Disc(2)),
        ["classifier-update"] = Updated<Figure>(options, """{"Radius":1,"New":1}""", new Disc(2), """{"Radius":2,"New":1}"""),
        ["classifier-and-new-discriminator"] =
            Updated<Figure>(options, """{"$type":"disc","Radius":1}""", new Disc(2), """{"$type":"disc","Radius":2}"""),
        ["classifier-and-discriminator"] = Updated<Tile>(options, """{"Side":1,"New":1}""", new Square(2), """{"$type":"square","Side":2,"New":1}"""),
        ["classifier-and-stored-discriminator"] =
            Updated<Tile>(options, """{"$type":"square","Side":1,"New":1}""", new Square(2), """{"$type":"square","Side":2,"New":1}"""),
        ["classifier-and-other-discriminator"] =
            Updated<Tile>(options, """{"$type":"blank","Side":1,"New":1}""", new Square(2), """{"$type":"square","Side":2,"New":1}"""),
    };

    private static Func<IKeyValueStore, string, Task> Refused<T>(JsonSerializerOptions options, T value, string message) => async (store, name) =>
    {
        foreach (Func<Task> write in TypedWrites.Of(store, name, value, options.GetTypeInfo<T>()))
        {
            string outcome = "It was accepted.";
            try
            {
                await write();
            }
            catch (ArgumentException refusal)
            {
                outcome = refusal.Message;
            }
            Check(Regex.IsMatch(outcome, message), outcome);
        }
        Check(await store.GetAsync(name) is null && (await store.Queues.GetStatusAsync(name)).Depth == 0, "It was stored.");
    };

    private static Func<IKeyValueStore, string, Task> Accepted<T>(JsonSerializerOptions options, T value, Func<T, bool> isWhole) =>
        async (store, name) =>
        {
            JsonTypeInfo<T> type = options.GetTypeInfo<T>();
            foreach (Func<Task> write in TypedWrites.Of(store, name, value, type))
                await write();
            Check(isWhole((await store.GetAsync(name, type))!), "It was read as another value.");
        };

    private static Func<IKeyValueStore, string, Task> Updated<T>(JsonSerializerOptions options, string stored, T value, string expected) =>
        async (store, name) =>
        {
            await store.PutAsync(name, stored);
            await store.UpdateAsync(name, options.GetTypeInfo<T>(), _ => value);
            string updated = (await store.GetAsync(name))!.ValueText;
            Check(updated == expected, $"The update stored {updated}.");
        };

    private static void Check(bool condition, string failure)
    {
        if (!condition)
            throw new InvalidOperationException(failure);
    }

    internal sealed class Ticket
    {
        [JsonNumberHandling(JsonNumberHandling.WriteAsString)]
        public long Id { get; set; }
    }

    internal sealed record Lookup(Dictionary<object, string> Names);

    [JsonDerivedType(typeof(Letter), "letter")]
    internal abstract class Document;

    internal sealed class Letter : Document
    {
        [JsonPropertyName("$schema")]
        public string? Schema { get; set; }
    }

    internal sealed record Login(string Password)
    {
        public string Password { get; } = $"hash({Password})";
    }

    internal sealed class Journal
    {
        public Journal(List<string> entries) => Entries = [.. entries, "opened"];

        public List<string> Entries { get; }
    }

    internal sealed class Article
    {
        public string? Title { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Others { get; set; }
    }

    internal sealed class Cart
    {
        public List<string> Items { get; } = [];
    }

    internal sealed class Plan(bool isTrial)
    {
        public bool IsTrial { get; } = isTrial;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public int? Days { get; set; } = isTrial ? 30 : null;
    }

    internal sealed record Clock(string Name)
    {
        public string Now => $"{Name} {TimeProvider.System.GetTimestamp()}";
    }

    [JsonPolymorphic(TypeClassifier = typeof(ByMember<Figure, Disc>)), JsonDerivedType(typeof(Disc))]
    internal abstract record Figure;

    internal sealed record Disc(int Radius) : Figure;

    [JsonPolymorphic(TypeClassifier = typeof(ByMember<Tile, Square>))]
    [JsonDerivedType(typeof(Square), "square"), JsonDerivedType(typeof(Blank), "blank")]
    internal abstract record Tile;

    internal sealed record Square(int Side) : Tile;

    internal sealed record Blank : Tile;

    /// <summary>Recognizes the derived type by its first property.</summary>
    internal sealed class ByMember<TBase, TDerived> : JsonTypeClassifierFactory<TBase>
    {
        public override JsonTypeClassifier CreateJsonClassifier(JsonTypeClassifierContext context, JsonSerializerOptions options) => (ref reader) =>
            JsonElement.ParseValue(ref reader).TryGetProperty(options.GetTypeInfo<TDerived>().Properties[0].Name, out _) ? typeof(TDerived) : null;
    }

    [JsonSerializable(typeof(Ticket)), JsonSerializable(typeof(Lookup)), JsonSerializable(typeof(Document)), JsonSerializable(typeof(Login))]
    [JsonSerializable(typeof(Journal)), JsonSerializable(typeof(Article)), JsonSerializable(typeof(Cart)), JsonSerializable(typeof(Plan))]
    [JsonSerializable(typeof(Clock)), JsonSerializable(typeof(Figure)), JsonSerializable(typeof(Tile))]
    internal sealed partial class RowJson : JsonSerializerContext;
}
