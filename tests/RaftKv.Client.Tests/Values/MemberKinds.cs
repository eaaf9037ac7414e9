using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace RaftKv.Client.Tests.Values;

/// <summary>The types of <see cref="ContractPropertyTests"/>. They nest through <see cref="Mix"/>, so one generated context has all shapes.</summary>
internal static partial class MemberKinds
{
    /// <summary>Marks a field that the manual exempts from the check.</summary>
    [AttributeUsage(AttributeTargets.Field)]
    internal sealed class ExemptAttribute : Attribute;

    internal enum Color
    {
        None,
        DarkRed,
    }

    internal sealed class Mix
    {
        public Scalars? Scalars { get; set; }

        public Numbers? Numbers { get; set; }

        public Collections? Collections { get; set; }

        public Untyped? Untyped { get; set; }

        public Positional? Positional { get; set; }

        public Normalizing? Normalizing { get; set; }

        public Appending? Appending { get; set; }

        public Omitting? Omitting { get; set; }

        public Accessors? Accessors { get; set; }

        public Fields? Fields { get; set; }

        public Prefilled? Prefilled { get; set; }

        public Extended? Extended { get; set; }

        public Exempted? Exempted { get; set; }

        public Notified? Notified { get; set; }

        public Pair? Pair { get; set; }

        public Tagged? Tagged { get; set; }

        public Choice? Choice { get; set; }

        public ReadBackRows.Figure? Classified { get; set; }
    }

    internal sealed class Scalars
    {
        public string? Text { get; set; }

        public decimal Price { get; set; }

        public DateTime Time { get; set; }

        public byte[]? Bytes { get; set; }

        public Color Color { get; set; }

        [JsonConverter(typeof(JsonStringEnumConverter<Color>))]
        public Color Named { get; set; }
    }

    internal sealed class Numbers
    {
        [JsonNumberHandling(JsonNumberHandling.WriteAsString)]
        public long? Quoted { get; set; }

        [JsonNumberHandling(JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString)]
        public List<int>? Readable { get; set; }

        [JsonNumberHandling(JsonNumberHandling.AllowNamedFloatingPointLiterals)]
        public double Ratio { get; set; }
    }

    internal sealed class Collections
    {
        public Mix?[]? Array { get; set; }

        public IReadOnlyList<string?>? List { get; set; }

        public ImmutableHashSet<Mix?>? Set { get; set; }

        public Stack<int>? Stack { get; set; }

        public Dictionary<string, Mix?>? ByName { get; set; }

        public ImmutableDictionary<Color, int>? ByColor { get; set; }
    }

    internal sealed class Untyped
    {
        public object? Anything { get; set; }

        public JsonElement? Element { get; set; }

        public JsonNode? Node { get; set; }

        public Dictionary<object, int>? ByObject { get; set; }
    }

    internal record Positional(Mix? Inner, string? Text, int Count = 1);

    internal sealed record Subclass(Mix? Inner, string? Text) : Positional(Inner, Text);

    internal sealed record Normalizing(string? Text, int Count)
    {
        public string? Text { get; } = Text?.ToUpperInvariant();

        public int Count { get; } = Count * 2;
    }

    internal sealed class Appending(List<int>? items, bool appends)
    {
        public List<int>? Items { get; } = appends ? [.. items ?? [], 1] : items;

        public bool Appends { get; } = appends;
    }

    internal sealed class Omitting(int seed)
    {
        public int Seed { get; } = seed;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Text { get; set; } = seed == 0 ? null : "initial";

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Count { get; set; } = seed;

        [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
        public int Always { get; set; } = 1;

        public int ByOptions { get; set; } = 1;
    }

    internal sealed class Accessors
    {
        [JsonPropertyOrder(1)]
        public int Limit { get; set; } = 1;

        public int Clamped { get; set => field = Math.Min(value, Limit); }

        public int Hidden { get; private set; }

        [JsonInclude]
        public int Included { get; internal set; }

        [JsonRequired, JsonPropertyName("renamed")]
        public string? Required { get; set; }

        public string Fresh => $"{Limit} {Guid.NewGuid()}";

        public Accessors Hide(int value)
        {
            Hidden = value;
            return this;
        }
    }

    internal sealed class Fields
    {
        public int Plain;

        [JsonInclude]
        public Mix? Included;
    }

    internal sealed class Prefilled
    {
        public List<int> GetOnly { get; } = [];

        public List<int> Settable { get; set; } = [1];
    }

    internal sealed class Extended
    {
        public string? Text { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement> Others { get; set; } = [];
    }

    internal sealed class Exempted
    {
        [JsonIgnore]
        [field: Exempt]
        public int Ignored { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        [field: Exempt]
        public int NotWritten { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenReading)]
        [field: Exempt]
        public int NotRead { get; set; }

        [JsonConverter(typeof(RoundingConverter))]
        [field: Exempt]
        public double? Rounded { get; set; }

        public Mix? Inner { get; set; }
    }

    internal sealed class Notified : IJsonOnDeserialized
    {
        public int Count { get; set; }

        public void OnDeserialized() => Count *= Count;
    }

    internal record struct Pair(Mix? Inner, int Count);

    [JsonPolymorphic(UnknownDerivedTypeHandling = JsonUnknownDerivedTypeHandling.FallBackToBaseType)]
    [JsonDerivedType(typeof(Declared), "declared"), JsonDerivedType(typeof(Reserved), 1), JsonDerivedType(typeof(Unnamed))]
    internal class Tagged
    {
        public Mix? Inner { get; set; }
    }

    internal sealed class Declared : Tagged
    {
        public string? Text { get; set; }
    }

    internal sealed class Reserved : Tagged
    {
        [JsonPropertyName("$schema")]
        public string? Schema { get; set; }
    }

    internal sealed class Unnamed : Tagged;

    internal sealed class Undeclared : Tagged;

    internal union Choice(bool, string, Positional);

    internal sealed class RoundingConverter : JsonConverter<double>
    {
        public override double Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetDouble();

        public override void Write(Utf8JsonWriter writer, double value, JsonSerializerOptions options) => writer.WriteNumberValue(Math.Round(value));
    }

    [JsonSerializable(typeof(Mix))]
    internal sealed partial class MixJson : JsonSerializerContext;
}
