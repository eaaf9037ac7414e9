using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>The in-memory structure of a type, regardless of how it is serialized to JSON.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "JSON metadata replaces the fields that trimming hides.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "JSON metadata replaces the fields that trimming hides.")]
[UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "An instance of the type exists.")]
internal sealed class TypeLayout
{
    private static readonly string[] UnorderedCollectionNames =
        ["Dictionary`2", "HashSet`1", "ConcurrentDictionary`2", "ImmutableDictionary`2", "ImmutableHashSet`1", "Hashtable"];

    private readonly PropertyInfo? _comparerProperty;
    private readonly bool _isImmutableArray;

    [DynamicDependency("Comparer", typeof(Dictionary<,>)), DynamicDependency("Comparer", typeof(ConcurrentDictionary<,>))]
    [DynamicDependency("Comparer", typeof(HashSet<>))]
    public TypeLayout(object sampleInstance, JsonSerializerOptions options)
    {
        Type type = Type = sampleInstance.GetType();
        Type? collectionBaseType = JsonMembers.FindCollectionBaseType(type);
        // .NET types are hashed by value. They may cache computed results in fields, so the fields of equal values could differ.
        IsFrameworkValue = collectionBaseType is null && !type.IsGenericType && type.Namespace?.Split('.')[0] == nameof(System)
            && (type.IsValueType || sampleInstance.ToString() != type.ToString());
        FieldInfo[] fields = IsFrameworkValue ? [] : [.. JsonMembers.GetNonIgnoredFields(type, collectionBaseType)];
        bool isImmutable = collectionBaseType is null
            ? type.IsValueType || IsFrameworkValue || (fields.All(static field => field.IsInitOnly) && HasValueEquality(type))
            : collectionBaseType.Namespace is "System.Collections.Immutable" or "System.Collections.Frozen";
        HasReferenceIdentity = !isImmutable || sampleInstance is System.Text.Json.Nodes.JsonNode;
        Fields = [.. fields.Select(
            field =>
                new FieldAccessor(JsonMembers.PropertyNameOf(field.Name), field.GetValue, IsReadOnlyType(field.FieldType, isImmutable)))];
        if (!RuntimeFeature.IsDynamicCodeSupported && !IsFrameworkValue && options.TryGetTypeInfo(type, out JsonTypeInfo? info))
        {
            Fields =
            [
                .. Fields,
                .. info.Properties.Where(
                    property => JsonMembers.SurvivesRoundTrip(property, info)
                        && !Fields.Any(accessor => accessor.Name == JsonMembers.ClrMemberNameOf(property)))
                    .Select(property => new FieldAccessor(
                        JsonMembers.ClrMemberNameOf(property), property.Get!, IsReadOnlyType(property.PropertyType, isImmutable))),
            ];
            HasReferenceIdentity &= fields.Length > 0 || collectionBaseType is not null || !HasValueEquality(type);
        }
        if (collectionBaseType is null)
            return;
        (IsCollection, IsUnordered) = (true, UnorderedCollectionNames.Contains(collectionBaseType.Name));
        HasReadOnlyItems = (collectionBaseType.GetElementType() ?? collectionBaseType.GenericTypeArguments.LastOrDefault()) is { } itemType
            && IsReadOnlyType(itemType, false);
        IsPlainListOrArray = collectionBaseType == type && (type.IsArray || type.Name.StartsWith('<') || (type.IsGenericType
            && type.GetGenericTypeDefinition() is var definition
            && (definition == typeof(List<>) || definition == typeof(ImmutableArray<>) || definition == typeof(ImmutableList<>))));
        _isImmutableArray = type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ImmutableArray<>);
        _comparerProperty = Array.Find(type.GetProperties(), static property => property.Name is "Comparer" or "KeyComparer");
    }

    public Type Type { get; }

    /// <summary>The fields, except those of a .NET collection base class and those marked [JsonIgnore].</summary>
    public FieldAccessor[] Fields { get; }

    public bool IsFrameworkValue { get; }

    /// <summary>Whether reference identity matters: commands could distinguish one shared instance from two equal instances.</summary>
    public bool HasReferenceIdentity { get; }

    public bool IsCollection { get; }

    public bool IsUnordered { get; }

    /// <summary>Whether the type is indistinguishable from any other list when it is accessed through a read-only interface.</summary>
    public bool IsPlainListOrArray { get; }

    public bool HasReadOnlyItems { get; }

    /// <summary>Whether the collection is a default <see cref="ImmutableArray{T}"/>, which cannot be enumerated.</summary>
    public bool IsDefaultImmutableArray(object instance) => _isImmutableArray && instance.Equals(RuntimeHelpers.GetUninitializedObject(Type));

    /// <summary>Returns a key that is equal for equivalent comparers, or null if the collection has no comparer.</summary>
    public object? ComparerIdentityOf(object instance) => _comparerProperty?.GetValue(instance) switch
    {
        StringComparer comparer when comparer.Equals(StringComparer.Ordinal) && _comparerProperty.PropertyType == typeof(IEqualityComparer<string>) =>
            EqualityComparer<string>.Default.GetType(),
        StringComparer comparer => comparer,
        var other => other?.GetType(),
    };

    private static bool HasValueEquality(Type type) =>
        type.GetInterfaces().Any(static iface => iface.IsGenericType && iface.GetGenericTypeDefinition() == typeof(IEquatable<>))
        || type.GetMethod(nameof(Equals), [typeof(object)])?.DeclaringType is { } declaringType && declaringType != typeof(object);

    // Arrays in an immutable record count as read-only, because a `with` expression routinely shares them between copies.
    public static bool IsReadOnlyType(Type declaredType, bool isOwnerImmutable) => (declaredType.IsArray && isOwnerImmutable)
        || (declaredType is { IsInterface: true, Namespace: "System.Collections.Generic" }
            && (declaredType.Name.StartsWith("IReadOnly", StringComparison.Ordinal) || declaredType.Name == "IEnumerable`1"));

    /// <summary>A field.</summary>
    internal sealed class FieldAccessor(string name, Func<object, object?> getter, bool isReadOnlyView)
    {
        public string Name => name;

        public Func<object, object?> Getter => getter;

        /// <summary>Whether the value cannot be mutated through this field.</summary>
        public bool IsReadOnlyView => isReadOnlyView;
    }
}
