using System.Collections;
using System.ComponentModel;
using System.Reflection;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Decides whether callers can share an instance, or each needs a copy.</summary>
internal static class Immutability
{
    /// <summary>Whether the application vouches for a type. A subclass could add mutable state, so the type must be sealed.</summary>
    public static bool IsDeclared(Type type) =>
        (Nullable.GetUnderlyingType(type) ?? type) is { IsSealed: true } sealedType
        && sealedType.GetCustomAttribute<ImmutableObjectAttribute>() is { Immutable: true };

    /// <summary>Whether a deserialized value cannot be changed without a cast. It contains only the types that its contract names.</summary>
    public static bool IsImmutableWhenDeserialized(JsonTypeInfo info) => IsDeclared(info.Type)
        || JsonMembers.ReachableTypes([JsonMembers.WithoutNullable(info)]).All(static part => IsShallowlyImmutable(part.Info.Type)
            && (IsDeclared(part.Info.Type) || part.Info.Properties.All(static property => property.Get is null
                || (!property.IsExtensionData && property.CustomConverter is null) || IsShallowlyImmutable(property.PropertyType))));

    private static bool IsShallowlyImmutable(Type type)
    {
        if (type == typeof(string) || IsDeclared(type))
            return true;
        if (type.IsValueType)
            return type.Name != typeof(Memory<>).Name;
        if (type.IsAssignableTo(typeof(IEnumerable)) || type.IsAssignableTo(typeof(JsonNode)))
        {
            return type.Namespace is "System.Collections.Immutable" or "System.Collections.Frozen"
                || (type.IsInterface && (type.Name.StartsWith("IReadOnly", StringComparison.Ordinal) || type.Name == typeof(IEnumerable<>).Name));
        }
        return type == typeof(Uri) || JsonMembers.GetNonIgnoredFields(type, null).All(static field => field.IsInitOnly);
    }
}
