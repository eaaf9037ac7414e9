using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>A part of a value that would not be read back, and the fix. The path has no keys or indexes, which may be confidential.</summary>
internal sealed record JsonLoss(string Path, string Problem, Exception? Cause = null)
{
    /// <summary>Not a loss: only a custom converter has failed to read.</summary>
    public static readonly JsonLoss Exempt = new("", "");

    public bool IsExempt => Problem == "";

    public static JsonLoss Changed(object? value, object? copy, JsonTypeInfo info) => new("", value switch
    {
        _ when StateComparer.HasBrokenText(value) => "contains half of a surrogate pair. Cut text between characters, or store bytes.",
        JsonElement { ValueKind: JsonValueKind.Null } when copy is null => "holds a JSON null, which would be read as null. Store null instead.",
        not (null or JsonElement) when info.Type == typeof(object) =>
            $"is declared as object, and would be read as a {info.Options.UnknownTypeHandling}. Declare the type that it holds.",
        _ when copy is null && info.Options.ReferenceHandler == ReferenceHandler.IgnoreCycles =>
            "would be read as null. If it closes a cycle, mark it [JsonIgnore], or use ReferenceHandler.Preserve.",
        _ => "would be read with another value. If a constructor, a setter or a callback changes it, move that logic into a method, or order the "
            + "properties with [JsonPropertyOrder]. If it is populated in place, remove Populate.",
    });

    public static JsonLoss OtherType(Type type, Type read) => new("", $"holds a {JsonMembers.NameWithoutArity(type)}, which would be read as a "
        + $"{JsonMembers.NameWithoutArity(read)}. Declare it as what it holds, or give the declared type a discriminator for it: "
        + $"[JsonDerivedType(typeof({JsonMembers.NameWithoutArity(type)}), \"{JsonMembers.NameWithoutArity(type)}\")].");

    public static JsonLoss Unreadable(object value, JsonTypeInfo info, Exception? cause)
    {
        if (info.Kind == JsonTypeInfoKind.Union && info.UnionDeconstructor!(value) is ({ } held, _))
        {
            return new("", $"holds a {JsonMembers.NameWithoutArity(held)}, which would not be read as that case. Give the union a [JsonUnion] with "
                + "a TypeClassifier that tells its cases apart.", cause);
        }
        string? name = (cause as JsonException)?.Path?.Split(['.', '[', '\''], StringSplitOptions.RemoveEmptyEntries).ElementAtOrDefault(1);
        string path = info.Properties.FirstOrDefault(known => known.Name == name) is { } member ? $".{JsonMembers.ClrMemberNameOf(member)}" : "";
        return new(path, "cannot be deserialized again. " + (cause is not (NotSupportedException or InvalidOperationException)
            ? "See the inner exception. For example, WriteAsString needs AllowReadingFromString, and polymorphic types reserve names with a '$'."
            : info.Kind != JsonTypeInfoKind.Object ? "Use a type that JSON can create, such as a List<T> or a Dictionary<string, T>."
            : "Give it a parameterless constructor, or a [JsonConstructor] whose parameters have the names and types of its properties."), cause);
    }

    public JsonLoss Under(string step) => this with { Path = step + Path };

    public override string ToString() => $"{Path} {Problem}";
}
