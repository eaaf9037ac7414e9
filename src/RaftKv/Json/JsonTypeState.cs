using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Divides the state of an object or collection type into what its contract restores, and what it may not.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Members that trimming hides are not judged; untrimmed runs judge them.")]
[UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "A value type needs no constructor.")]
internal sealed class JsonTypeState
{
    public const string CollectionAdvice = "belongs to a collection, of which JSON stores only the items. Use a class that has the collection "
        + "as a property.";

    public const string SetterAdvice = "is not restored by JSON. Give it a public setter or init accessor, or a constructor parameter of the same "
        + $"name. {IgnoreAdvice}";

    private const string IgnoreAdvice = "If it need not be stored, mark it [JsonIgnore].";

    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeState> Cache = [];

    private JsonTypeState(JsonTypeInfo info)
    {
        Restored = [.. info.Properties.Where(property => IsRestored(property, info))];
        JsonPropertyInfo[] others = [.. info.Properties.Except(Restored).Where(static property => property.Get is not null && !IsOneWay(property))];
        List<FieldInfo> fields = [.. FieldsOf(info.Type, JsonMembers.FindCollectionBaseType(info.Type))];
        foreach (JsonPropertyInfo property in info.Properties.Where(property => Restored.Contains(property) || IsOneWay(property)))
            fields.Remove(FieldOf(property, fields)!);
        Doubtful =
        [
            .. fields.Select(field => new Part(JsonMembers.PropertyNameOf(field.Name), field.GetValue, AdviceFor(field, info))),
            // Trimming may hide the field of a property without a public setter, but keeps the property for the contract.
            .. others.Where(property => HasSetter(property) || (IsAutomatic(property) && FieldOf(property, fields) is null))
                .Select(static property => new Part(JsonMembers.ClrMemberNameOf(property), property.Get!, SetterAdvice)),
        ];
        WrittenOnly = Doubtful.Length > 0 ? others : [];
    }

    /// <summary>The members that are written and read.</summary>
    public JsonPropertyInfo[] Restored { get; }

    /// <summary>The state that no restored member accounts for. Only a copy can show whether it is lost.</summary>
    public Part[] Doubtful { get; }

    /// <summary>The members that are written but not read, if they may expose doubtful state.</summary>
    public JsonPropertyInfo[] WrittenOnly { get; }

    public static JsonTypeState Of(JsonTypeInfo info) => Cache.GetValue(info, static info => new JsonTypeState(info));

    /// <summary>Whether the contract was generated for serialization only, so that it neither lists its members nor reads values.</summary>
    public static bool LacksMetadata(JsonTypeInfo info) =>
        info is { Kind: JsonTypeInfoKind.Object, OriginatingResolver: JsonSerializerContext, Properties.Count: 0 }
        && info.Type.GetProperties(BindingFlags.Public | BindingFlags.Instance).Length > 0;

    /// <summary>Returns the fields that hold data, which excludes event handlers, lazy values and locks.</summary>
    public static IEnumerable<FieldInfo> FieldsOf(Type type, Type? stopAtBase) =>
        JsonMembers.GetNonIgnoredFields(type, stopAtBase).Where(static field => HoldsData(field.FieldType));

    /// <summary>Returns a field that a subclass adds to the declared collection type, and whose value the copy lacks.</summary>
    public static FieldInfo? FindLostCollectionField(object value, object copy, Type declared) =>
        JsonMembers.FindCollectionBaseType(value.GetType()) is not { } baseType || baseType == value.GetType() ? null
        : FieldsOf(value.GetType(), baseType.IsAssignableFrom(declared) && declared.IsClass ? declared : baseType).FirstOrDefault(field =>
            !Equals(field.GetValue(value), copy.GetType() == value.GetType() ? field.GetValue(copy) : DefaultOf(field.FieldType)));

    public static object? DefaultOf(Type type) =>
        type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;

    public static bool IsOfFramework(Type type) => type.Namespace?.Split('.')[0] == nameof(System);

    public static bool HasSetter(JsonPropertyInfo property) => property.AttributeProvider is PropertyInfo { SetMethod: not null };

    private static bool HoldsData(Type type) => !type.IsAssignableTo(typeof(Delegate)) && type.Namespace != typeof(Lock).Namespace
        && !(type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Lazy<>));

    private static bool IsAutomatic(JsonPropertyInfo property) => HoldsData(property.PropertyType)
        && (property.AttributeProvider as PropertyInfo)?.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute)) == true;

    private static bool IsRestored(JsonPropertyInfo property, JsonTypeInfo info)
    {
        bool isReadOnlyIgnored = property.AttributeProvider is FieldInfo ? info.Options.IgnoreReadOnlyFields : info.Options.IgnoreReadOnlyProperties;
        if (property.Get is null || (property.Set is null && isReadOnlyIgnored))
            return false;
        // Where the options prefer populating, it skips computed and immutable properties in silence.
        return property.Set is not null || property.AssociatedParameter is not null || (JsonMembers.IsPopulatedInPlace(property, info)
            && JsonMembers.TypeInfoOf(property) is { Kind: not JsonTypeInfoKind.None, Type.IsInterface: false } && info.CreateObject is { } create
            && property.Get(create()) is IList { Count: 0, IsFixedSize: false } or IDictionary { Count: 0, IsFixedSize: false });
    }

    public static bool IsOneWay(JsonPropertyInfo property) => (property.AttributeProvider as MemberInfo)?.GetCustomAttribute<JsonIgnoreAttribute>()
        is { Condition: JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting };

    // The member itself, or the field that the compiler has made for it, or else a private field that is named after it.
    private static FieldInfo? FieldOf(JsonPropertyInfo property, List<FieldInfo> fields)
    {
        string name = JsonMembers.ClrMemberNameOf(property);
        FieldInfo[] candidates = [.. fields.Where(field => JsonMembers.PropertyNameOf(field.Name).Equals(name, StringComparison.OrdinalIgnoreCase))];
        return candidates.FirstOrDefault(field => field.Name == name || field.Name.StartsWith($"<{name}>", StringComparison.Ordinal))
            ?? candidates.FirstOrDefault(static field => !field.IsPublic);
    }

    private static string AdviceFor(FieldInfo field, JsonTypeInfo info)
    {
        JsonPropertyInfo? property = info.Properties.FirstOrDefault(property => FieldOf(property, [field]) is not null);
        if (info.Kind != JsonTypeInfoKind.Object)
            return CollectionAdvice;
        if (info.Type.IsAssignableTo(typeof(ITuple)) && property is null)
            return "is a field of a tuple, which JSON omits. Replace the tuple with a record, or set IncludeFields.";
        if (IsOfFramework(info.Type))
            return $"is not restored by JSON. Add a JsonConverter for {JsonMembers.NameWithoutArity(info.Type)}.";
        if (field.IsPublic && property is null)
            return $"is a field, which JSON omits. Make it a property, or mark it [JsonInclude]. {IgnoreAdvice}";
        if (property is not null && JsonMembers.IsPopulatedInPlace(property, info))
            return "is populated in place, and would be read with other contents. Give it a public setter, and remove Populate.";
        return property is not null ? SetterAdvice
            : $"is not restored by JSON. Expose it as a public property with a setter or a constructor parameter. {IgnoreAdvice}";
    }

    /// <summary>A field or property, with what to say if it is lost.</summary>
    public sealed record Part(string Name, Func<object, object?> Get, string Advice);
}
