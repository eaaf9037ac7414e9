using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>Recognizes a result that is the live state, or a mutable member of it. It does not look deeper into the state or the result.</summary>
/// <param name="stateTypeInfo">The state's JSON contract, or null if it has a custom serializer.</param>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "JSON metadata replaces the fields that trimming hides.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "JSON metadata replaces the fields that trimming hides.")]
internal sealed class SharedStateDetector<TState>(JsonTypeInfo? stateTypeInfo)
{
    private readonly ConcurrentDictionary<Type, bool> _isMutableByType = new();
    private readonly (string Name, Func<object, object?> Get)[] _members =
    [
        .. ListMembers(stateTypeInfo)
            .Where(static member => !member.Type.IsValueType && !TypeLayout.IsReadOnlyType(member.Type, isOwnerImmutable: false))
            .Select(static member => (member.Name, member.Get)),
    ];

    /// <summary>Returns the error for a result that the caller must not get, or null. The caller holds the state's lock.</summary>
    /// <param name="state">The state.</param>
    /// <param name="result">The result.</param>
    /// <param name="command">The command that has returned the result; null for a query.</param>
    public InvalidOperationException? FindRefusal<TResult>(TState state, TResult result, ICommand<TState>? command)
    {
        if (typeof(TResult).IsValueType || result is null || FindSharedPart(state, result) is not { } part)
            return null;
        return new InvalidOperationException(
            $"{(command is null ? "The query" : $"The command {command.GetType().Name} took effect, but")} returned {part}, which commands change. "
            + "Return a copy, for example with ToList(), or an immutable value.");
    }

    private static IEnumerable<(string Name, Type Type, Func<object, object?> Get)> ListMembers(JsonTypeInfo? typeInfo)
    {
        foreach (FieldInfo field in ListFields(typeof(TState)))
            yield return (JsonMembers.PropertyNameOf(field.Name), field.FieldType, field.GetValue);
        if (RuntimeFeature.IsDynamicCodeSupported || typeInfo is null)
            yield break;
        foreach (JsonPropertyInfo property in typeInfo.Properties.Where(property => JsonMembers.SurvivesRoundTrip(property, typeInfo)))
            yield return (JsonMembers.ClrMemberNameOf(property), property.PropertyType, property.Get!);
    }

    private static IEnumerable<FieldInfo> ListFields(Type? type) => type is null ? [] :
    [
        .. type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly),
        .. ListFields(type.BaseType),
    ];

    private static bool IsMutable(Type type)
    {
        if (type == typeof(string) || type.IsValueType || Immutability.IsDeclared(type))
            return false;
        if (JsonMembers.FindCollectionBaseType(type) is { } collectionType)
        {
            return collectionType.Namespace is not ("System.Collections.Immutable" or "System.Collections.Frozen")
                && !collectionType.Name.StartsWith("ReadOnly", StringComparison.Ordinal);
        }
        // Immutable types of .NET, such as Uri, cache results in their fields.
        return (type.Namespace?.Split('.')[0] != nameof(System) && ListFields(type).Any(static field => !field.IsInitOnly))
            || type.GetProperties(BindingFlags.Instance | BindingFlags.Public).Any(static property => property.SetMethod is { IsPublic: true } setter
                && !setter.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)));
    }

    private string? FindSharedPart(TState state, object result)
    {
        if (ReferenceEquals(result, state))
            return $"the state {typeof(TState).Name} itself";
        // ToArray() returns one shared instance for all empty arrays.
        if (result is Array { Length: 0 })
            return null;
        foreach ((string name, Func<object, object?> get) in _members)
        {
            if (get(state!) == result && _isMutableByType.GetOrAdd(result.GetType(), IsMutable))
                return $"{typeof(TState).Name}.{name}";
        }
        return null;
    }
}
