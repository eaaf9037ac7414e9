using System.Reflection;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// Finds members that System.Text.Json would silently omit: fields, properties without a setter, and members of a derived class. A snapshot replaces
/// the commands before it, so anything that it omits is lost.
/// </summary>
internal static class JsonRoundTripValidator
{
    /// <summary>Rejects classes with members that JSON never stores.</summary>
    /// <exception cref="ArgumentException">A member would be lost. The message lists all such members.</exception>
    public static void ThrowIfMembersLost(IEnumerable<JsonTypeInfo> roots)
    {
        string[] lostMembers =
        [
            .. JsonMembers.ReachableTypes(roots).Where(static entry => entry.Info is { Kind: JsonTypeInfoKind.Object, Type.IsAbstract: false })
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

    /// <summary>Rejects unions. Their JSON does not name the case, so a logged command might be read as another case, or not at all.</summary>
    /// <exception cref="ArgumentException">A state or a command contains a union.</exception>
    public static void ThrowIfUnionReachable(IEnumerable<JsonTypeInfo> roots)
    {
        if (JsonMembers.ReachableTypes(roots).Find(static entry => entry.Info.Kind == JsonTypeInfoKind.Union).Path is { } path)
        {
            throw new ArgumentException($"{path} is a union, whose JSON does not say which case it holds. Replace it with a closed class "
                + "that has [JsonPolymorphic(InferClosedTypePolymorphism = true)], and derive a class for each case.");
        }
    }

    /// <summary>Describes the members that JSON restores correctly only for some values, each with its fix. Returns null if there are none.</summary>
    public static string? FindWarnings(JsonTypeInfo stateTypeInfo) =>
        string.Join(' ', JsonMembers.ReachableTypes([stateTypeInfo]).Select(static entry => DescribeWarning(entry.Info, entry.Path))
            .OfType<string>()) is { Length: > 0 } warnings ? warnings : null;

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
        if (JsonMembers.IsStack(typeInfo.Type))
            return $"{path} is a stack, which JSON reverses. Use a List<T>.";
        // A collection that does not derive from a .NET collection keeps its items in its own fields. Its type alone cannot show whether data is
        // lost.
        return JsonMembers.FindCollectionBaseType(typeInfo.Type) is { } collectionBase
            && JsonMembers.GetNonIgnoredFields(typeInfo.Type, collectionBase).FirstOrDefault() is { } field
            ? $"JSON stores only the items of {JsonMembers.NameWithoutArity(typeInfo.Type)}, and loses "
                + $"{path}.{JsonMembers.PropertyNameOf(field.Name)}. Use a class that has the collection as a property."
            : null;
    }

    private static List<string> FindUnserializedMembers(JsonTypeInfo typeInfo)
    {
        HashSet<string> coveredMemberNames = new(StringComparer.OrdinalIgnoreCase);
        foreach (JsonPropertyInfo property in typeInfo.Properties)
        {
            if (property.AttributeProvider is MemberInfo member
                && (JsonMembers.SurvivesRoundTrip(property, typeInfo) || JsonMembers.IsIgnored(member)))
                coveredMemberNames.Add(JsonMembers.PropertyNameOf(member.Name));
        }
        return [.. JsonMembers.GetNonIgnoredFields(typeInfo.Type, null).Select(static field => JsonMembers.PropertyNameOf(field.Name)).Where(
            name => !coveredMemberNames.Contains(name))];
    }
}
