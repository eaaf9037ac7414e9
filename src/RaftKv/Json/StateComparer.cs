using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;

namespace RaftKv;

/// <summary>Compares an object with its copy by their fields, because most classes do not override <see cref="object.Equals(object)"/>.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
internal sealed class StateComparer
{
    // The pairs that are being compared further up, so that a cycle ends.
    private readonly Stack<(object Original, object Copy)> _open = [];

    /// <summary>Whether a field or property is equal in an object and in its copy. It may change the copy.</summary>
    public static bool HaveEqualPart(object original, object copy, Func<object, object?> get) => new StateComparer().AreEqualIn(original, copy, get);

    public static bool AreEqualValues(object? original, object? copy) =>
        (original is string or ValueType && original.Equals(copy)) || new StateComparer().AreEqual(original, copy);

    /// <summary>Returns a shortcut that compares a property, or else two sequences, without boxing. Native code cannot instantiate it.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2060", Justification = "The type parameters need no members.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "It runs only where dynamic code is supported.")]
    public static Func<object, object, bool>? Unboxed(Type type, MethodInfo? getter) => !RuntimeFeature.IsDynamicCodeSupported ? null
        : (Func<object, object, bool>?)typeof(StateComparer).GetMethod(nameof(CreateUnboxed), BindingFlags.NonPublic | BindingFlags.Static)!
            .MakeGenericMethod(getter?.DeclaringType ?? typeof(object), type).Invoke(null, [getter]);

    /// <summary>Whether it contains half of a surrogate pair, which UTF-8 cannot encode.</summary>
    public static bool HasBrokenText(object? value) => value switch
    {
        string or char => value.ToString() is { } text && !Utf16.IsValid(text),
        JsonObject members => members.Any(static member => HasBrokenText(member.Key) || HasBrokenText(member.Value)),
        JsonArray items => items.Any(HasBrokenText),
        _ => value is JsonValue node && node.TryGetValue(out string? text) && HasBrokenText(text),
    };

    private static Func<object, object, bool> CreateUnboxed<TOwner, T>(MethodInfo? getter) => getter?.CreateDelegate<Func<TOwner, T>>() is { } get
        ? (original, copy) => EqualityComparer<T>.Default.Equals(get((TOwner)original), get((TOwner)copy))
        : static (original, copy) => original is IEnumerable<T> items && copy is IEnumerable<T> copies && items.SequenceEqual(copies);

    // A field may differ only because it caches a computed property, or backs an ignored one.
    private static void UseProperties(object original, object copy)
    {
        foreach (PropertyInfo property in copy.GetType().GetProperties(BindingFlags.Public | BindingFlags.Instance)
            .Where(static property => property is { CanRead: true, PropertyType.IsByRefLike: false } && property.GetIndexParameters().Length == 0))
        {
            try
            {
                if (property.CanWrite && JsonMembers.IsIgnored(property))
                    property.SetValue(copy, property.GetValue(original));
                else
                    property.GetValue(copy);
            }
            catch (TargetInvocationException)
            {
                // A property that throws explains no difference.
            }
        }
    }

    private static bool IsDefault(object value) => value.Equals(JsonTypeState.DefaultOf(value.GetType()));

    // Returns null for other types. JSON's own types are equal if their JSON is.
    private static bool? HaveEqualContent(object original, object copy) => (original, copy) switch
    {
        (byte[] left, byte[] right) => left.SequenceEqual(right),
        (Memory<byte> left, Memory<byte> right) => left.Span.SequenceEqual(right.Span),
        (ReadOnlyMemory<byte> left, ReadOnlyMemory<byte> right) => left.Span.SequenceEqual(right.Span),
        (JsonDocument left, JsonDocument right) => HaveEqualContent(left.RootElement, right.RootElement),
        (JsonElement { ValueKind: > 0 } left, JsonElement { ValueKind: > 0 } right) =>
            JsonMarshal.GetRawUtf8Value(left).SequenceEqual(JsonMarshal.GetRawUtf8Value(right)) || JsonElement.DeepEquals(left, right),
        (JsonNode left, JsonNode right) => JsonNode.DeepEquals(left, right) && !HasBrokenText(left),
        _ => null,
    };

    private bool AreEqualIn(object original, object copy, Func<object, object?> get)
    {
        if (AreEqual(get(original), get(copy)))
            return true;
        UseProperties(original, copy);
        return AreEqual(get(original), get(copy));
    }

    private bool AreEqual(object? original, object? copy)
    {
        if (original is null || copy is null || ReferenceEquals(original, copy))
            return ReferenceEquals(original, copy);
        if (HaveEqualContent(original, copy) is { } isEqual)
            return isEqual;
        Type type = original.GetType();
        bool isFramework = type.IsEnum || JsonTypeState.IsOfFramework(type);
        if (isFramework && original.Equals(copy))
            return true;
        // Types such as Regex and StringBuilder have no equality, and their fields depend on how they were used.
        if (original is string || (isFramework && !type.IsGenericType && original is not IEnumerable))
            return original is not IComparable && type == copy.GetType() && original.ToString() == copy.ToString();
        // A default ImmutableArray cannot be enumerated.
        if (isFramework && original is IEnumerable && (IsDefault(original) || IsDefault(copy)))
            return false;
        if (_open.Any(pair => pair.Original == original && pair.Copy == copy))
            return true;
        RuntimeHelpers.EnsureSufficientExecutionStack();
        _open.Push((original, copy));
        bool areEqual = (original, copy) switch
        {
            (IDictionary left, IDictionary right) =>
                left.Count == right.Count && left.Keys.Cast<object>().All(key => right.Contains(key) && AreEqual(left[key], right[key])),
            (IEnumerable left, IEnumerable right) =>
                left.Cast<object>().SequenceEqual(right.Cast<object>(), EqualityComparer<object>.Create(AreEqual)),
            _ => type == copy.GetType() && JsonTypeState.FieldsOf(type, null).All(field => AreEqualIn(original, copy, field.GetValue)),
        };
        _open.Pop();
        return areEqual;
    }
}
