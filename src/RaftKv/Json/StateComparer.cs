using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>Compares an object with its copy by their fields, because most classes do not override <see cref="object.Equals(object)"/>.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
internal sealed class StateComparer
{
    // The pairs that are being compared further up, so that a cycle ends.
    private readonly Stack<(object Original, object Copy)> _open = [];

    /// <summary>Whether a field or property is equal in an object and in its copy. It may change the copy.</summary>
    public static bool HaveEqualPart(object original, object copy, Func<object, object?> get) => new StateComparer().AreEqualIn(original, copy, get);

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
