using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Relates JSON contracts to the fields and properties of their types. The checks of typed values and replicated objects share it.</summary>
internal static class JsonMembers
{
    private const BindingFlags DeclaredMemberFlags = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Lists the root types and all types reachable from them, each with the first member path that leads to it.</summary>
    public static List<(JsonTypeInfo Info, string Path)> ReachableTypes(IEnumerable<JsonTypeInfo> roots)
    {
        List<(JsonTypeInfo Info, string Path)> reachableTypes = [.. roots.Select(static root => (root, root.Type.Name))];
        HashSet<Type> seenTypes = [.. reachableTypes.Select(static root => root.Info.Type)];
        for (int i = 0; i < reachableTypes.Count; i++)
        {
            foreach ((Type declaredType, string pathSegment) in ReferencedTypes(reachableTypes[i].Info))
            {
                Type memberType = Nullable.GetUnderlyingType(declaredType) ?? declaredType;
                if (seenTypes.Add(memberType) && reachableTypes[i].Info.Options.TryGetTypeInfo(memberType, out JsonTypeInfo? memberTypeInfo))
                    reachableTypes.Add((memberTypeInfo, reachableTypes[i].Path + pathSegment));
            }
        }
        return reachableTypes;
    }

    /// <summary>
    /// Returns the instance fields of a class and of its base classes below <paramref name="stopAtBase"/>, except those marked [JsonIgnore].
    /// </summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
    public static IEnumerable<FieldInfo> GetNonIgnoredFields(Type type, Type? stopAtBase)
    {
        HashSet<string> ignoredNames = new(StringComparer.OrdinalIgnoreCase);
        List<FieldInfo> fields = [];
        for (Type? currentType = type; currentType is not null && currentType != stopAtBase; currentType = currentType.BaseType)
        {
            ignoredNames.UnionWith(
                currentType.GetProperties(DeclaredMemberFlags).Where(IsIgnored).Select(static property => PropertyNameOf(property.Name)));
            fields.AddRange(currentType.GetFields(DeclaredMemberFlags).Where(static field => !IsIgnored(field)));
        }
        return fields.Where(field => !ignoredNames.Contains(PropertyNameOf(field.Name)));
    }

    public static bool IsStack(Type type) => FindCollectionBaseType(type)?.Name.Contains("Stack", StringComparison.Ordinal) == true;

    /// <summary>Returns the name of a type without its generic arity suffix.</summary>
    public static string NameWithoutArity(Type type) => type.Name.Split('`')[0];

    /// <summary>Returns the nearest class in the hierarchy that is a .NET or compiler-generated collection, or null if there is none.</summary>
    public static Type? FindCollectionBaseType(Type? type)
    {
        while (type is not null && !(type.IsAssignableTo(typeof(IEnumerable)) && (type.IsArray
            || type.Name.StartsWith("<>z__", StringComparison.Ordinal)
            || type.Namespace?.StartsWith("System.Collections", StringComparison.Ordinal) == true)))
        {
            type = type.BaseType;
        }
        return type;
    }

    public static string ClrMemberNameOf(JsonPropertyInfo property) => (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;

    public static bool SurvivesRoundTrip(JsonPropertyInfo property, JsonTypeInfo declaringTypeInfo) =>
        property.Get is not null
            && (property.Set is not null || property.AssociatedParameter is not null || IsPopulatedInPlace(property, declaringTypeInfo));

    public static bool IsPopulatedInPlace(JsonPropertyInfo property, JsonTypeInfo declaringTypeInfo) => JsonObjectCreationHandling.Populate
        == (property.ObjectCreationHandling
            ?? declaringTypeInfo.PreferredPropertyObjectCreationHandling ?? declaringTypeInfo.Options.PreferredObjectCreationHandling);

    public static bool IsIgnored(MemberInfo member) => member.GetCustomAttribute<JsonIgnoreAttribute>() is { Condition: JsonIgnoreCondition.Always };

    // Maps a field to its property's name. Handles compiler-generated backing fields, and the prefixes "_" and "m_".
    public static string PropertyNameOf(string name) => name switch
    {
        ['<', ..] => name[1..name.IndexOf('>', StringComparison.Ordinal)],
        ['m', '_', ..] => name[2..],
        _ => name.TrimStart('_'),
    };

    /// <summary>Returns the contract of a member's type, or null if the member is ignored or has a converter of its own.</summary>
    public static JsonTypeInfo? TypeInfoOf(JsonPropertyInfo property) =>
        property is { Get: not null, CustomConverter: null } ? TypeInfoOf(property.PropertyType, property.Options) : null;

    /// <summary>Returns a contract that applies a member's own converter to its type.</summary>
    public static JsonTypeInfo? ConvertedInfoOf(JsonPropertyInfo property)
    {
        JsonSerializerOptions options = new(property.Options);
        options.Converters.Insert(0, property.CustomConverter!);
        options.MakeReadOnly();
        return options.TryGetTypeInfo(property.PropertyType, out JsonTypeInfo? info) ? info : null;
    }

    public static bool HasCustomConverter(JsonTypeInfo info) => info.Converter.GetType().Assembly != typeof(JsonConverter).Assembly;

    public static bool IsOmitted(JsonPropertyInfo property, object owner) => property.ShouldSerialize is { } shouldSerialize
        ? !shouldSerialize(owner, property.Get!(owner))
        : property.Options.DefaultIgnoreCondition is var condition and not JsonIgnoreCondition.Never && Equals(
            property.Get!(owner), condition == JsonIgnoreCondition.WhenWritingNull ? null : JsonTypeState.DefaultOf(property.PropertyType));

    /// <summary>Returns the contract of a list's elements or a dictionary's values, or null for other types.</summary>
    public static JsonTypeInfo? ElementInfoOf(JsonTypeInfo info) =>
        info.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary ? TypeInfoOf(info.ElementType!, info.Options) : null;

    /// <summary>Returns the contract of what a nullable struct holds. Other contracts are returned as they are.</summary>
    public static JsonTypeInfo WithoutNullable(JsonTypeInfo info) =>
        Nullable.GetUnderlyingType(info.Type) is { } type && !HasCustomConverter(info) ? info.Options.GetTypeInfo(type) : info;

    /// <summary>Returns the types that a union can hold, or nothing for other types.</summary>
    public static IEnumerable<Type> CasesOf(JsonTypeInfo info) =>
        info.Kind == JsonTypeInfoKind.Union ? info.UnionCases.Select(static unionCase => unionCase.CaseType) : [];

    /// <summary>Returns the contract of the case as which a union reads the JSON. Without such a case, the contract is returned as it is.</summary>
    public static JsonTypeInfo CaseReadFrom(JsonElement json, JsonTypeInfo info) =>
        info.Kind == JsonTypeInfoKind.Union && JsonObjectView.IsContainer(json) && TryRead(json, info) is { } union
            && TypeInfoOf(info.UnionDeconstructor!(union).Item1, info.Options) is { } caseInfo ? CaseReadFrom(json, caseInfo) : info;

    /// <summary>Returns null if the JSON does not fit the contract. A transaction may have read it as text or as another type.</summary>
    public static object? TryRead(JsonElement json, JsonTypeInfo info)
    {
        try
        {
            return json.Deserialize(info);
        }
        catch (Exception error) when (error is JsonException or NotSupportedException)
        {
            return null;
        }
    }

    /// <summary>Returns what a union holds. Other values are returned as they are.</summary>
    public static object? WithoutUnion(object? value, JsonTypeInfo info) =>
        value is null || info.Kind != JsonTypeInfoKind.Union ? value
        : info.UnionDeconstructor!(value) is ({ } type, var held) && TypeInfoOf(type, info.Options) is { } caseInfo ? WithoutUnion(held, caseInfo)
        : null;

    /// <summary>Returns a list's elements or a dictionary's values or keys, in the order in which they are serialized.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
    public static IList ItemsOf(object collection, JsonTypeInfo info, bool keys = false) => collection switch
    {
        IDictionary entries when info.Kind == JsonTypeInfoKind.Dictionary => (keys ? entries.Keys : entries.Values).Cast<object>().ToList(),
        IEnumerable pairs when info.Kind == JsonTypeInfoKind.Dictionary =>
            pairs.Cast<object>().Select(pair => pair.GetType().GetProperty(keys ? "Key" : "Value")?.GetValue(pair)).ToList(),
        IEnumerable items => items as IList ?? items.Cast<object>().ToList(),
        _ => collection.GetType().GetMethod(nameof(Memory<>.ToArray))?.Invoke(collection, null) as IList ?? Array.Empty<object>(),
    };

    public static JsonTypeInfo? TypeInfoOf(Type? type, JsonSerializerOptions options) =>
        type is not null && options.TryGetTypeInfo(type, out JsonTypeInfo? info) ? WithoutNullable(info) : null;

    private static IEnumerable<(Type Type, string Step)> ReferencedTypes(JsonTypeInfo typeInfo) =>
    [
        .. typeInfo.Properties.Where(static property => property is { Get: not null, CustomConverter: null, IsExtensionData: false })
            .Select(static property => (property.PropertyType, $".{ClrMemberNameOf(property)}")),
        .. typeInfo.PolymorphismOptions?.DerivedTypes.Select(static derived => (derived.DerivedType, "")) ?? [],
        .. CasesOf(typeInfo).Select(static type => (type, "")),
        .. (typeInfo.ElementType is { } elementType ? [elementType] : Type.EmptyTypes).Select(static type => (type, "[]")),
    ];
}
