using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>A JSON object, with the contract by which it is read.</summary>
/// <param name="Json">The object.</param>
/// <param name="Info">The contract of the derived type that the object names, or else of the declared type.</param>
/// <param name="DeclaredInfo">The contract of the declared type.</param>
/// <param name="HasUnknownType">Whether the object names a derived type that the contract lacks.</param>
internal readonly record struct JsonObjectView(JsonElement Json, JsonTypeInfo Info, JsonTypeInfo DeclaredInfo, bool HasUnknownType)
{
    public string? DiscriminatorName => DeclaredInfo.PolymorphismOptions is { } polymorphism
        && polymorphism.DerivedTypes.Any(static derived => derived.TypeDiscriminator is not null) ? polymorphism.TypeDiscriminatorPropertyName : null;

    public IEnumerable<string> KnownNames => NamesOf(Info, DiscriminatorName);

    public JsonPropertyInfo? ExtensionData => Info.Properties.FirstOrDefault(static property => property.IsExtensionData);

    /// <summary>The members that the type does not know in any casing.</summary>
    public IEnumerable<JsonProperty> UnknownMembers
    {
        get
        {
            string[] known = [.. KnownNames, .. Info.Options.ReferenceHandler is null ? [] : (string[])["$id", "$ref"]];
            return Json.EnumerateObject()
                .Where(member => !known.Any(member.NameEquals) && !known.Any(name => DifferOnlyInCasing(name, member.Name)));
        }
    }

    /// <summary>Parses JSON as leniently as the contract does. The document refers to <paramref name="json"/>, and does not copy it.</summary>
    /// <returns>Null if it is not JSON.</returns>
    public static JsonDocument? TryParse(ReadOnlyMemory<byte> json, JsonSerializerOptions options)
    {
        try
        {
            return JsonDocument.Parse(json, new JsonDocumentOptions
            {
                AllowTrailingCommas = options.AllowTrailingCommas, CommentHandling = options.ReadCommentHandling, MaxDepth = options.MaxDepth,
            });
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns null unless both the JSON and the contract are objects.</summary>
    public static JsonObjectView? Of(JsonElement json, JsonTypeInfo? info)
    {
        if (json.ValueKind != JsonValueKind.Object || info is not { Kind: JsonTypeInfoKind.Object } || JsonTypeState.LacksMetadata(info))
            return null;
        if (info.PolymorphismOptions is not { TypeDiscriminatorPropertyName: var name } polymorphism)
            return new(json, info, info, false);
        // A classifier overrules the discriminator.
        if (info.TypeClassifier is not null && JsonMembers.TryRead(json, info) is { } read)
            return new(json, info.Options.GetTypeInfo(read.GetType()), info, false);
        if (!json.TryGetProperty(name, out JsonElement discriminator))
            discriminator = json.EnumerateObject().FirstOrDefault(member => DifferOnlyInCasing(member.Name, name)).Value;
        Type? derived = polymorphism.DerivedTypes.FirstOrDefault(derived => (derived.TypeDiscriminator, discriminator.ValueKind) switch
        {
            (string text, JsonValueKind.String) => discriminator.ValueEquals(text),
            (int expected, JsonValueKind.Number) => discriminator.TryGetInt32(out int number) && number == expected,
            _ => false,
        }).DerivedType;
        return derived is null
            ? new(json, info, info, discriminator.ValueKind != JsonValueKind.Undefined)
            : new(json, info.Options.GetTypeInfo(derived), info, false);
    }

    /// <summary>Lists the objects in a value, except those that a custom converter reads.</summary>
    /// <param name="json">The value.</param>
    /// <param name="info">Its contract.</param>
    /// <param name="isOutermostOnly">Whether to leave out the objects within objects.</param>
    public static List<JsonObjectView> AllIn(JsonElement json, JsonTypeInfo? info, bool isOutermostOnly = false)
    {
        List<JsonObjectView> objects = [];
        Add(json, info);
        return objects;

        void Add(JsonElement part, JsonTypeInfo? partInfo)
        {
            partInfo = partInfo is null ? null : JsonMembers.CaseReadFrom(part, partInfo);
            if (Of(part, partInfo) is { } view)
            {
                objects.Add(view);
                foreach (JsonProperty member in part.EnumerateObject().Where(member => !isOutermostOnly && IsContainer(member.Value)))
                    Add(member.Value, view.Find(member.Name) is { } property ? JsonMembers.TypeInfoOf(property) : null);
            }
            else if (IsContainer(part) && partInfo is not null && JsonMembers.ElementInfoOf(partInfo) is { Kind: not JsonTypeInfoKind.None } element)
            {
                foreach (JsonElement item in ItemsOf(part, partInfo))
                    Add(item, element);
            }
        }
    }

    public static bool IsContainer(JsonElement json) => json.ValueKind is JsonValueKind.Object or JsonValueKind.Array;

    public static IEnumerable<string> NamesOf(JsonTypeInfo info, string? discriminatorName) =>
        info.Properties.Where(static property => !property.IsExtensionData).Select(static property => property.Name).Append(discriminatorName)
            .OfType<string>();

    /// <summary>Whether two names are equal apart from case and word separators, like UnitPrice, unitPrice, unit_price and unit-price.</summary>
    /// <remarks>A leading separator counts, because names such as <c>_id</c> are commonly metadata beside a member <c>Id</c>.</remarks>
    public static bool DifferOnlyInCasing(string left, string right)
    {
        for (int l = 0, r = 0; ; l++, r++)
        {
            while (l > 0 && l < left.Length - 1 && left[l] is '_' or '-')
                l++;
            while (r > 0 && r < right.Length - 1 && right[r] is '_' or '-')
                r++;
            if (l == left.Length || r == right.Length)
                return l == left.Length && r == right.Length;
            if (char.ToUpperInvariant(left[l]) != char.ToUpperInvariant(right[r]))
                return false;
        }
    }

    /// <summary>Returns the property of that name, or else one in another casing, or null.</summary>
    public JsonPropertyInfo? Find(string name) =>
        Info.Properties.FirstOrDefault(property => !property.IsExtensionData && property.Name == name)
        ?? Info.Properties.FirstOrDefault(property => !property.IsExtensionData && DifferOnlyInCasing(property.Name, name));

    // An array with a reference ID or a discriminator is wrapped in an object.
    private static IEnumerable<JsonElement> ItemsOf(JsonElement json, JsonTypeInfo info) =>
        json.ValueKind == JsonValueKind.Array ? json.EnumerateArray()
        : info.Kind == JsonTypeInfoKind.Dictionary ? json.EnumerateObject().Select(static entry => entry.Value)
        : json.TryGetProperty("$values", out JsonElement values) && values.ValueKind == JsonValueKind.Array ? values.EnumerateArray() : [];
}
