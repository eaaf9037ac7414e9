using System.Collections;
using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using static RaftKv.Client.Tests.Values.MemberKinds;

namespace RaftKv.Client.Tests.Values;

/// <summary>Combines attributes, options and kinds of members at random. The oracle prints all fields, and knows nothing of contracts.</summary>
public sealed class ContractPropertyTests
{
    private const int ValuesPerSeed = 150;

    private static readonly Action<JsonSerializerOptions>[] Settings =
    [
        static options => options.DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        static options => options.DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
        static options => options.PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
        static options => options.PropertyNameCaseInsensitive = true,
        static options => options.DictionaryKeyPolicy = JsonNamingPolicy.CamelCase,
        static options => options.IncludeFields = true,
        static options => options.IgnoreReadOnlyProperties = true,
        static options => options.NumberHandling = JsonNumberHandling.WriteAsString,
        static options => options.NumberHandling = JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString,
        static options => options.PreferredObjectCreationHandling = JsonObjectCreationHandling.Populate,
        static options => options.ReferenceHandler = ReferenceHandler.Preserve,
        static options => options.ReferenceHandler = ReferenceHandler.IgnoreCycles,
        static options => options.RespectRequiredConstructorParameters = true,
        static options => options.UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
        static options => options.UnknownTypeHandling = JsonUnknownTypeHandling.JsonNode,
        static options => options.AllowDuplicateProperties = false,
        static options => options.AllowOutOfOrderMetadataProperties = true,
        static options => options.WriteIndented = true,
        static options => options.Converters.Add(new JsonStringEnumConverter<Color>()),
    ];

    [Theory, InlineData(false), InlineData(true)]
    public void A_value_is_accepted_exactly_if_it_is_read_back_with_the_same_fields(bool isGenerated)
    {
        (int accepted, int refused) = (0, 0);
        foreach (int seed in Enumerable.Range((int)Seeds.First, Seeds.QuickRounds(60)))
        {
            Random random = new(seed);
            JsonSerializerOptions options = new() { TypeInfoResolver = isGenerated ? MixJson.Default : new DefaultJsonTypeInfoResolver() };
            foreach (Action<JsonSerializerOptions> set in Settings.Where(_ => random.Next(6) == 0))
                set(options);
            // System.Text.Json rejects this combination.
            if (options.PreferredObjectCreationHandling == JsonObjectCreationHandling.Populate)
                options.ReferenceHandler = null;
            options.MakeReadOnly();
            JsonTypeInfo<Mix> type = options.GetTypeInfo<Mix>();
            for (int i = 0; i < ValuesPerSeed; i++)
            {
                Mix value = new Generator(random).NextMix(depth: 3);
                (string expected, string? read) = (Print(value), null);
                Exception? failure = Record.Exception(
                    () => read = Print(JsonValueDeserializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(value, type), type, out _)));
                Exception? refusal = Record.Exception(() => JsonValueSerializer.Serialize(value, type));
                if (read == expected ? refusal is not null : refusal is not ArgumentException)
                    Assert.Fail($"Seed {seed}, value {i}\nwritten: {expected}\nread:    {read ?? failure!.Message}\nrefusal: {refusal}");
                _ = refusal is null ? accepted++ : refused++;
            }
        }
        Assert.InRange(accepted, refused / 10, refused * 10);
    }

    private static string Print(object? value) => value switch
    {
        null => "null",
        JsonElement element => $"element {JsonSerializer.Serialize(element)}",
        JsonNode node => $"node {node.ToJsonString()}",
        DateTime time => $"{time:O}",
        IConvertible => $"{value.GetType().Name} {value}",
        IDictionary or ImmutableHashSet<Mix?> => $"{{{string.Join(", ", ((IEnumerable)value).Cast<object>().Select(Print).Order())}}}",
        IEnumerable items => $"[{string.Join(", ", items.Cast<object>().Select(Print))}]",
        _ => $"{value.GetType().Name}({string.Join(", ", PrintFields(value, value.GetType()))})",
    };

    private static IEnumerable<string> PrintFields(object value, Type? type) => type is null
        ? []
        : type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
            .Where(field => field.GetValue(value) is not null && !field.IsDefined(typeof(ExemptAttribute)))
            .Select(field => $"{field.Name}: {Print(field.GetValue(value))}").Concat(PrintFields(value, type.BaseType));

    private sealed class Generator(Random random)
    {
        private int Number => Pick(0, 0, 1, 1, 2);

        private string? Text => random.Next(30) == 0 ? "\ud83c" : Pick(null, "", "text", "TEXT", "\ufffd<\ud83c\udf75");

        private JsonElement Element => JsonElement.Parse(Pick("null", "1.0", "\"text\"", """{ "a": [1, null] }"""));

        public Mix NextMix(int depth)
        {
            Mix mix = new();
            for (int members = random.Next(1, 3); members > 0; members--)
                Fill(mix, () => depth > 0 && random.Next(2) == 0 ? NextMix(depth - 1) : null);
            return mix;
        }

        private object? Fill(Mix mix, Func<Mix?> inner) => random.Next(18) switch
        {
            0 => mix.Scalars = new()
            {
                Text = Text, Price = Pick(0m, 1.50m), Time = Pick(default, DateTime.UnixEpoch), Bytes = Pick<byte[]?>(null, [], [1, 2]),
                Color = (Color)Number, Named = (Color)Number,
            },
            1 => mix.Numbers = new() { Quoted = Pick<long?>(null, null, 1), Readable = [Number], Ratio = Pick(0, 0.1, double.NaN) },
            2 => mix.Collections = Pick<Func<Collections>>(
                () => new() { Array = [inner(), inner()], List = [Text] },
                () => new() { Set = [inner(), inner(), inner()] },
                () => new() { Stack = new([Number, Number]) },
                () => new() { ByName = new() { [Pick("key", "Key", "$id")] = inner(), [Text ?? "key"] = null } },
                () => new() { ByColor = ImmutableDictionary<Color, int>.Empty.Add(Color.DarkRed, Number) })(),
            3 => mix.Untyped = Pick<Untyped>(
                new() { Anything = Pick<object>(Element, JsonValue.Create(1), "text") }, new() { Element = Element },
                new() { Node = new JsonObject { ["a"] = Number } }, new() { ByObject = Pick<Dictionary<object, int>>([], new() { ["a"] = 1 }) }),
            4 => mix.Positional = random.Next(5) == 0 ? new Subclass(inner(), Text) : new Positional(inner(), Text, Number),
            5 => mix.Normalizing = new(Text, Number),
            6 => mix.Appending = new(Pick<List<int>?>(null, [], [1]), Number == 1),
            7 => mix.Omitting = new(Number) { Text = Text, Count = Number, Always = Number, ByOptions = Number },
            8 => mix.Accessors = new Accessors { Limit = Number, Clamped = Number, Included = Number, Required = Text }.Hide(Number / 2),
            9 => mix.Fields = new() { Plain = Number, Included = inner() },
            10 => mix.Prefilled = Pick<Prefilled>(new(), new() { GetOnly = { 1 } }, new() { Settable = [] }),
            11 => mix.Extended = new() { Text = Text, Others = { [Pick("other", "Other", "Text", "text", "$id")] = Element } },
            12 => mix.Exempted = new() { Ignored = Number, NotWritten = Number, NotRead = Number, Rounded = 0.4, Inner = inner() },
            13 => mix.Notified = new() { Count = Number },
            14 => mix.Pair = new(inner(), Number),
            15 => mix.Tagged = Pick<Tagged>(
                new() { Inner = inner() }, new Declared { Inner = inner(), Text = Text }, new Reserved { Schema = Text }, new Unnamed(),
                new Undeclared()),
            16 => mix.Choice = Pick<Choice>(true, "text", new Positional(inner(), Text)),
            _ => mix.Classified = new ReadBackRows.Disc(Number),
        };

        private T Pick<T>(params ReadOnlySpan<T> choices) => choices[random.Next(choices.Length)];
    }
}
