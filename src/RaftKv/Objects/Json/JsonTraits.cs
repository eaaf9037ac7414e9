using System.Collections;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// What a state has beside its values, and JSON does not show: the comparers of its collections, and objects that are held twice. A copy without
/// them looks the same, and later commands give other results on it.
/// </summary>
internal sealed class JsonTraits
{
    private readonly HashSet<(string Place, object Comparer)> _comparers = [];
    private readonly SortedSet<string> _shared = new(StringComparer.Ordinal);
    private readonly HashSet<object> _seen = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<Type, PropertyInfo?> _comparerProperties = [];
    private readonly Stack<(object Value, JsonTypeInfo Info, string Place)> _open = new();

    private JsonTraits(object state, JsonTypeInfo info)
    {
        _open.Push((state, info, info.Type.Name));
        while (_open.TryPop(out (object Value, JsonTypeInfo Info, string Place) next))
            Visit(next.Value, next.Info, next.Place);
    }

    /// <summary>Says what a copy lacks, and what to do; null if nothing.</summary>
    public static string? FindLoss(object state, object copy, JsonTypeInfo info)
    {
        (JsonTraits before, JsonTraits after) = (new(state, info), new(copy, info));
        string[] comparers =
            [.. before._comparers.Except(after._comparers).Select(static lost => lost.Place).Distinct().Order(StringComparer.Ordinal)];
        if (comparers.Length > 0)
        {
            return $"JSON would not bring back the comparer of {string.Join(", ", comparers)}. "
                + "Derive a collection class whose constructor passes the comparer.";
        }
        return before._shared.Count > 0 && after._shared.Count == 0
            ? $"JSON would make two of an object that can be changed and is held twice, once in {string.Join(", ", before._shared)}. "
                + "Hold its id in one of the places, or make it immutable."
            : null;
    }

    private void Visit(object value, JsonTypeInfo info, string place)
    {
        if (info.Kind == JsonTypeInfoKind.Object && info.Options.TryGetTypeInfo(value.GetType(), out JsonTypeInfo? derived))
            info = derived;
        if (!value.GetType().IsValueType && !_seen.Add(value))
        {
            if (IsMutable(info))
                _shared.Add(place);
            return;
        }
        foreach (JsonPropertyInfo property in info.Properties)
        {
            if (property is { Get: { } get, CustomConverter: null } && Composite(property.PropertyType, info) is { } held && get(value) is { } part)
                _open.Push((part, held, $"{info.Type.Name}.{(property.AttributeProvider as MemberInfo)?.Name ?? property.Name}"));
        }
        if (info.Kind is not (JsonTypeInfoKind.Dictionary or JsonTypeInfoKind.Enumerable))
            return;
        if (ComparerOf(value) is { } comparer)
            _comparers.Add((place, comparer));
        IEnumerable? items = info.Kind == JsonTypeInfoKind.Dictionary ? (value as IDictionary)?.Values : value as IEnumerable;
        if (items is null || Composite(info.ElementType!, info) is not { } element)
            return;
        foreach (object item in items.OfType<object>())
            _open.Push((item, element, place));
    }

    private static JsonTypeInfo? Composite(Type type, JsonTypeInfo owner) =>
        owner.Options.TryGetTypeInfo(Nullable.GetUnderlyingType(type) ?? type, out JsonTypeInfo? info) && info.Kind != JsonTypeInfoKind.None
            ? info
            : null;

    // Arrays and what is held by an interface are shared to be read, as a rule.
    private static bool IsMutable(JsonTypeInfo info) => info.Kind == JsonTypeInfoKind.Object
        ? info.Properties.Any(static property => property.AttributeProvider is PropertyInfo { SetMethod: { } set }
            && !set.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)))
        : info.Type is { IsClass: true, Namespace: "System.Collections.Generic" or "System.Collections.Concurrent" };

    // What stands for the comparer: only those of texts can be compared themselves.
    [DynamicDependency("Comparer", typeof(Dictionary<,>)), DynamicDependency("Comparer", typeof(ConcurrentDictionary<,>))]
    [DynamicDependency("Comparer", typeof(HashSet<>))]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Comparers that trimming hides are not judged; untrimmed runs judge them.")]
    private object? ComparerOf(object collection)
    {
        if (!_comparerProperties.TryGetValue(collection.GetType(), out PropertyInfo? property))
        {
            _comparerProperties[collection.GetType()] = property =
                Array.Find(collection.GetType().GetProperties(), static one => one.Name is "Comparer" or "KeyComparer");
        }
        return property?.GetValue(collection) switch
        {
            StringComparer texts when texts.Equals(StringComparer.Ordinal) && property.PropertyType == typeof(IEqualityComparer<string>) =>
                EqualityComparer<string>.Default.GetType(),
            StringComparer texts => texts,
            var other => other?.GetType(),
        };
    }
}
