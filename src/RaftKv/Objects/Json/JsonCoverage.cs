using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// Finds what System.Text.Json would leave out without a word: fields, properties without a setter, and the members of a derived class. A snapshot
/// takes the place of the commands before it, so what it lacks is lost.
/// </summary>
internal static class JsonCoverage
{
    private const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Looks at some types, and at all that they hold.</summary>
    /// <exception cref="ArgumentException">Something would be lost; the message names all of it.</exception>
    public static void Require(IEnumerable<JsonTypeInfo> roots)
    {
        Queue<JsonTypeInfo> open = new(roots);
        HashSet<Type> seen = [.. open.Select(static root => root.Type)];
        List<string> lost = [];
        while (open.TryDequeue(out JsonTypeInfo? info))
        {
            if (info.Kind == JsonTypeInfoKind.Object && !info.Type.IsAbstract)
                lost.AddRange(LostMembers(info).Select(member => $"{info.Type.Name}.{member}"));
            foreach (Type held in HeldTypes(info).Select(static type => Nullable.GetUnderlyingType(type) ?? type))
            {
                if (seen.Add(held) && info.Options.TryGetTypeInfo(held, out JsonTypeInfo? next))
                    open.Enqueue(next);
            }
        }
        if (lost.Count > 0)
        {
            throw new ArgumentException($"JSON would not bring back {string.Join(", ", lost)}. "
                + "Make each a public property with get and set, or mark it [JsonIgnore] if nothing is lost with it. "
                + "For a tuple or another type that is not yours, take a record or a list.");
        }
    }

    /// <summary>Has a type refuse to write an instance of a derived class as one of its own.</summary>
    public static void RefuseDerived(JsonTypeInfo info)
    {
        if (info.Kind != JsonTypeInfoKind.Object || info.Type.IsSealed)
            return;
        Action<object>? own = info.OnSerializing;
        info.OnSerializing = value =>
        {
            if (value.GetType() != info.Type)
            {
                throw new NotSupportedException($"A {value.GetType().Name} would come back as a {info.Type.Name}: "
                    + $"give {info.Type.Name} a [JsonDerivedType] with a discriminator for it.");
            }
            own?.Invoke(value);
        };
    }

    private static IEnumerable<Type> HeldTypes(JsonTypeInfo info) =>
    [
        .. info.Properties.Where(static property => property is { Get: not null, CustomConverter: null }).Select(static held => held.PropertyType),
        .. info.PolymorphismOptions?.DerivedTypes.Select(static derived => derived.DerivedType) ?? [],
        .. info.ElementType is { } element ? [element] : Type.EmptyTypes,
    ];

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
    private static List<string> LostMembers(JsonTypeInfo info)
    {
        HashSet<string> covered = new(StringComparer.OrdinalIgnoreCase);
        foreach (JsonPropertyInfo property in info.Properties)
        {
            if (property.AttributeProvider is MemberInfo member && (ComesBack(property, info) || IsIgnored(member)))
                covered.Add(Stem(member.Name));
        }
        List<string> lost = [];
        for (Type? type = info.Type; type is not null; type = type.BaseType)
        {
            covered.UnionWith(type.GetProperties(Declared).Where(IsIgnored).Select(static property => Stem(property.Name)));
            lost.AddRange(type.GetFields(Declared).Where(static field => !IsIgnored(field)).Select(static field => Stem(field.Name)));
        }
        lost.RemoveAll(covered.Contains);
        return lost;
    }

    private static bool ComesBack(JsonPropertyInfo property, JsonTypeInfo owner) => property.Get is not null
        && (property.Set is not null || property.AssociatedParameter is not null || JsonObjectCreationHandling.Populate
            == (property.ObjectCreationHandling ?? owner.PreferredPropertyObjectCreationHandling ?? owner.Options.PreferredObjectCreationHandling));

    private static bool IsIgnored(MemberInfo member) => member.GetCustomAttribute<JsonIgnoreAttribute>() is { Condition: JsonIgnoreCondition.Always };

    // A field belongs to the property of its name, whether the compiler named it or a person.
    private static string Stem(string name) => name switch
    {
        ['<', ..] => name[1..name.IndexOf('>', StringComparison.Ordinal)],
        ['m', '_', ..] => name[2..],
        _ => name.TrimStart('_'),
    };
}
