using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// Finds members that System.Text.Json would silently omit: fields, properties without a setter, and members of a derived class. A snapshot replaces
/// the commands before it, so anything that it omits is lost.
/// </summary>
internal static class JsonRoundTripValidator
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

    /// <summary>Rejects classes with members that JSON never stores.</summary>
    /// <exception cref="ArgumentException">A member would be lost. The message lists all such members.</exception>
    public static void ThrowIfMembersLost(IEnumerable<JsonTypeInfo> roots)
    {
        string[] lostMembers =
        [
            .. ReachableTypes(roots).Where(static entry => entry.Info is { Kind: JsonTypeInfoKind.Object, Type.IsAbstract: false })
                .SelectMany(static entry => FindUnserializedMembers(entry.Info)
                    .Select(member => $"{(entry.Info.Type.IsGenericType ? entry.Path : entry.Info.Type.Name)}.{member}")),
        ];
        if (lostMembers.Length > 0)
        {
            throw new ArgumentException(
                $"A JSON round trip would lose {string.Join(", ", lostMembers)}. Make each a public property with get and set, or "
                + "mark it [JsonIgnore] if it does not need to be stored. Replace a tuple, or another type that you cannot change, "
                + "with a record or a list.");
        }
    }

    /// <summary>Describes the members that JSON restores correctly only for some values, each with its fix. Returns null if there are none.</summary>
    public static string? FindWarnings(JsonTypeInfo stateTypeInfo) =>
        string.Join(' ', ReachableTypes([stateTypeInfo]).Select(static entry => DescribeWarning(entry.Info, entry.Path))
            .OfType<string>()) is { Length: > 0 } warnings ? warnings : null;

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

    public static bool IsStack(Type type) => TypeLayout.FindCollectionBaseType(type)?.Name.Contains("Stack", StringComparison.Ordinal) == true;

    /// <summary>Returns the name of a type without its generic arity suffix.</summary>
    public static string NameWithoutArity(Type type) => type.Name.Split('`')[0];

    /// <summary>A resolver modifier that throws if an instance of a derived class would be serialized as its base class.</summary>
    public static void RejectUndeclaredDerivedTypes(JsonTypeInfo typeInfo)
    {
        if (typeInfo.Kind != JsonTypeInfoKind.Object || typeInfo.Type.IsSealed)
            return;
        Action<object>? originalCallback = typeInfo.OnSerializing;
        typeInfo.OnSerializing = value =>
        {
            if (value.GetType() != typeInfo.Type)
            {
                throw new NotSupportedException($"A {value.GetType().Name} would be deserialized as a {typeInfo.Type.Name}: "
                    + $"give {typeInfo.Type.Name} a [JsonDerivedType] with a discriminator for it.");
            }
            originalCallback?.Invoke(value);
        };
    }

    private static string? DescribeWarning(JsonTypeInfo typeInfo, string path)
    {
        if (typeInfo.Type == typeof(object))
            return $"{path} is declared as object, which JSON deserializes as a JsonElement. Declare the type that it holds.";
        if (typeInfo.Kind is not (JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary))
            return null;
        if (IsStack(typeInfo.Type))
            return $"{path} is a stack, which JSON reverses. Use a List<T>.";
        // A collection that does not derive from a .NET collection keeps its items in its own fields. Its type alone cannot show whether data is
        // lost.
        return TypeLayout.FindCollectionBaseType(typeInfo.Type) is { } collectionBase
            && GetNonIgnoredFields(typeInfo.Type, collectionBase).FirstOrDefault() is { } field
            ? $"JSON stores only the items of {NameWithoutArity(typeInfo.Type)}, and loses {path}.{PropertyNameOf(field.Name)}. "
                + "Use a class that has the collection as a property."
            : null;
    }

    private static IEnumerable<(Type Type, string Step)> ReferencedTypes(JsonTypeInfo typeInfo) =>
    [
        .. typeInfo.Properties.Where(static property => property is { Get: not null, CustomConverter: null, IsExtensionData: false })
            .Select(static property => (property.PropertyType, $".{TypeLayout.ClrMemberNameOf(property)}")),
        .. typeInfo.PolymorphismOptions?.DerivedTypes.Select(static derived => (derived.DerivedType, "")) ?? [],
        .. (typeInfo.ElementType is { } elementType ? [elementType] : Type.EmptyTypes).Select(static type => (type, "[]")),
    ];

    private static List<string> FindUnserializedMembers(JsonTypeInfo typeInfo)
    {
        HashSet<string> coveredMemberNames = new(StringComparer.OrdinalIgnoreCase);
        foreach (JsonPropertyInfo property in typeInfo.Properties)
        {
            if (property.AttributeProvider is MemberInfo member && (SurvivesRoundTrip(property, typeInfo) || IsIgnored(member)))
                coveredMemberNames.Add(PropertyNameOf(member.Name));
        }
        return [.. GetNonIgnoredFields(typeInfo.Type, null).Select(static field => PropertyNameOf(field.Name)).Where(
            name => !coveredMemberNames.Contains(name))];
    }

    public static bool SurvivesRoundTrip(JsonPropertyInfo property, JsonTypeInfo declaringTypeInfo) =>
        property.Get is not null
            && (property.Set is not null || property.AssociatedParameter is not null || IsPopulatedInPlace(property, declaringTypeInfo));

    public static bool IsPopulatedInPlace(JsonPropertyInfo property, JsonTypeInfo declaringTypeInfo) => JsonObjectCreationHandling.Populate
        == (property.ObjectCreationHandling
            ?? declaringTypeInfo.PreferredPropertyObjectCreationHandling ?? declaringTypeInfo.Options.PreferredObjectCreationHandling);

    private static bool IsIgnored(MemberInfo member) => member.GetCustomAttribute<JsonIgnoreAttribute>() is { Condition: JsonIgnoreCondition.Always };

    // Maps a field to its property's name. Handles compiler-generated backing fields, and the prefixes "_" and "m_".
    public static string PropertyNameOf(string name) => name switch
    {
        ['<', ..] => name[1..name.IndexOf('>', StringComparison.Ordinal)],
        ['m', '_', ..] => name[2..],
        _ => name.TrimStart('_'),
    };
}
