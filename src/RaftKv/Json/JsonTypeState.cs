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
            // Trimming may hide the field of a property with a private setter, but keeps the property for the contract.
            .. others.Where(HasSetter).Select(static property => new Part(JsonMembers.ClrMemberNameOf(property), property.Get!, SetterAdvice)),
        ];
        WrittenOnly = Doubtful.Length > 0 ? others : [];
        MayAlterValues = Restored.Any(property => IsAssignedByOwnCode(property, info.Type));
        IsCreatable = info.Kind == JsonTypeInfoKind.Object
            ? info.CreateObject is not null || (info.ConstructorAttributeProvider as ConstructorInfo)?.GetParameters().Length
                == info.Properties.Count(static property => property.AssociatedParameter is { IsMemberInitializer: false })
            : CanCreateCollection(info);
    }

    /// <summary>The members that are written and read.</summary>
    public JsonPropertyInfo[] Restored { get; }

    /// <summary>The state that no restored member accounts for. Only a copy can show whether it is lost.</summary>
    public Part[] Doubtful { get; }

    /// <summary>The members that are written but not read, if they may expose doubtful state.</summary>
    public JsonPropertyInfo[] WrittenOnly { get; }

    /// <summary>Whether reading runs a handwritten setter or constructor, which may store other values than it is given.</summary>
    public bool MayAlterValues { get; }

    /// <summary>Whether the contract is known to have a usable constructor.</summary>
    public bool IsCreatable { get; }

    public static JsonTypeState Of(JsonTypeInfo info) => Cache.GetValue(info, static info => new JsonTypeState(info));

    /// <summary>Whether the contract was generated for serialization only, so that it neither lists its members nor reads values.</summary>
    public static bool LacksMetadata(JsonTypeInfo info) =>
        info is { Kind: JsonTypeInfoKind.Object, OriginatingResolver: JsonSerializerContext, Properties.Count: 0 }
        && info.Type.GetProperties(BindingFlags.Public | BindingFlags.Instance).Length > 0;

    /// <summary>Returns the fields that hold data, which excludes event handlers, lazy values and locks.</summary>
    public static IEnumerable<FieldInfo> FieldsOf(Type type, Type? stopAtBase) => JsonMembers.GetNonIgnoredFields(type, stopAtBase).Where(
        static field => !field.FieldType.IsAssignableTo(typeof(Delegate)) && field.FieldType.Namespace != typeof(Lock).Namespace
            && !(field.FieldType.IsGenericType && field.FieldType.GetGenericTypeDefinition() == typeof(Lazy<>)));

    public static object? DefaultOf(Type type) =>
        type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;

    public static bool IsOfFramework(Type type) => type.Namespace?.Split('.')[0] == nameof(System);

    public static bool HasSetter(JsonPropertyInfo property) => property.AttributeProvider is PropertyInfo { SetMethod: not null };

    private static bool IsRestored(JsonPropertyInfo property, JsonTypeInfo info)
    {
        bool isReadOnlyIgnored = property.AttributeProvider is FieldInfo ? info.Options.IgnoreReadOnlyFields : info.Options.IgnoreReadOnlyProperties;
        if (property.Get is null || (property.Set is null && isReadOnlyIgnored))
            return false;
        bool isAssigned = property.Set is not null || property.AssociatedParameter is not null;
        if (!JsonMembers.IsPopulatedInPlace(property, info) || info.CreateObject is null
            || JsonMembers.TypeInfoOf(property) is not { Kind: not JsonTypeInfoKind.None })
            return isAssigned;
        // Populating adds to what a new instance has, so items that it starts with would be doubled.
        return property.Get(info.CreateObject()) switch
        {
            null => isAssigned,
            IList { Count: 0, IsFixedSize: false } or IDictionary { Count: 0, IsFixedSize: false } => !property.PropertyType.IsInterface,
            _ => false,
        };
    }

    // A record's constructor is trusted, because a copy for each record would double the cost of most writes.
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A record whose method was trimmed is merely copied.")]
    private static bool IsAssignedByOwnCode(JsonPropertyInfo property, Type type) => !IsOfFramework(type)
        && (property.AssociatedParameter is { IsMemberInitializer: false }
            ? type.GetMethod("PrintMembers", BindingFlags.Instance | BindingFlags.NonPublic) is null
            : property.AttributeProvider is PropertyInfo { SetMethod: { } setter } && !setter.IsDefined(typeof(CompilerGeneratedAttribute)));

    private static bool IsOneWay(JsonPropertyInfo property) => (property.AttributeProvider as MemberInfo)?.GetCustomAttribute<JsonIgnoreAttribute>()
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

    // The metadata does not tell, because converters create most collections.
    private static bool CanCreateCollection(JsonTypeInfo info)
    {
        try
        {
            JsonSerializer.Deserialize(info.Kind == JsonTypeInfoKind.Dictionary ? "{}"u8 : "[]"u8, info);
            return true;
        }
        catch (NotSupportedException)
        {
            return false;
        }
    }

    /// <summary>A field or property, with what to say if it is lost.</summary>
    public sealed record Part(string Name, Func<object, object?> Get, string Advice);
}
