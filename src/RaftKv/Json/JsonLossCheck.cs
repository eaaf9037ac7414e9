using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Finds what a value of one type would lose if it were serialized and deserialized.</summary>
/// <remarks>
/// The type alone cannot tell: a field that JSON omits may be a cache, and a member of a base type may never hold a derived one. So the type decides
/// only where to look. The check visits those parts of a value, and makes a copy through JSON only of an object with doubtful state
/// or with code of its own that runs while it is read.
/// </remarks>
internal sealed class JsonLossCheck
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonLossCheck> Cache = [];

    private readonly JsonTypeInfo _info;
    private readonly Type _type;
    private readonly bool _isOpaque;
    private readonly bool _isObject;
    private readonly bool _needsCopy;
    private readonly bool _isStack;
    private readonly JsonTypeState? _state;
    private readonly Member[] _members = [];
    private readonly Member[] _membersToVisit = [];
    private readonly JsonLossCheck? _element;

    // The derived types, or the cases of a union.
    private readonly Dictionary<Type, JsonLossCheck> _runtimeTypes = [];

    // True while the constructor runs, so that a recursive type is visited.
    private readonly bool _needsVisit = true;
    private Type? _lastPlainCollection;

    private JsonLossCheck(JsonTypeInfo info, Dictionary<JsonTypeInfo, JsonLossCheck> built)
    {
        (built[info], _info, _type) = (this, info, info.Type);
        _isOpaque = info.Kind == JsonTypeInfoKind.None || JsonTypeState.LacksMetadata(info);
        if (_isOpaque)
        {
            _needsVisit = _isObject = _type == typeof(object) && HasBuiltInConverter;
            return;
        }
        if (info.Kind == JsonTypeInfoKind.Union)
        {
            foreach (Type type in JsonMembers.CasesOf(info))
                _runtimeTypes[type] = CheckOf(JsonMembers.WithoutNullable(info.Options.GetTypeInfo(type)))!;
            return;
        }
        _state = JsonTypeState.Of(info);
        _needsCopy = _state.Doubtful.Length > 0 || !_state.IsCreatable || _state.MayAlterValues;
        _isStack = JsonMembers.IsStack(_type);
        _members = [.. _state.Restored.Select(property => new Member(property, CheckOf(JsonMembers.TypeInfoOf(property))))];
        _membersToVisit = [.. _members.Where(static member => member.MayBeOmitted || member.Check is { _needsVisit: true })];
        _element = CheckOf(JsonMembers.ElementInfoOf(info));
        foreach (JsonDerivedType derived in info.PolymorphismOptions?.DerivedTypes.Where(static derived => derived.TypeDiscriminator != null) ?? [])
            _runtimeTypes[derived.DerivedType] = CheckOf(info.Options.GetTypeInfo(derived.DerivedType))!;
        _needsVisit = !_type.IsSealed || _needsCopy || _isStack || _membersToVisit.Length > 0 || _element is { _needsVisit: true } || RenamesKeys;

        JsonLossCheck? CheckOf(JsonTypeInfo? part) => part is null ? null : built.GetValueOrDefault(part) ?? new JsonLossCheck(part, built);
    }

    private bool HasBuiltInConverter => _info.Converter.GetType().Assembly == typeof(JsonConverter).Assembly;

    private bool RenamesKeys => _info is { Kind: JsonTypeInfoKind.Dictionary, Options.DictionaryKeyPolicy: not null };

    /// <summary>Returns the first loss, with its path from the root, or null.</summary>
    /// <param name="value">A value that has been serialized, so it has no cycles unless the options handle references.</param>
    /// <param name="info">Its contract.</param>
    /// <param name="json">The serialized value.</param>
    public static JsonLoss? Find<T>(T value, JsonTypeInfo<T> info, ReadOnlySpan<byte> json)
    {
        JsonLossCheck check = Cache.GetValue(info, static root => new JsonLossCheck(JsonMembers.WithoutNullable(root), []));
        // The writer replaces half of a surrogate pair with this escape sequence. Only then are the strings worth a visit.
        bool checksText = json.IndexOf("\\uFFFD"u8) >= 0;
        return check._needsVisit || checksText
            ? check.Find(value, new Visit(checksText, info.Options.ReferenceHandler is null ? null : new(ReferenceEqualityComparer.Instance)))
                ?.Under(JsonMembers.NameWithoutArity(check._type))
            : null;
    }

    private static JsonLoss? FindInText(string text)
    {
        for (ReadOnlySpan<char> rest = text; !rest.IsEmpty;)
        {
            if (Rune.DecodeFromUtf16(rest, out _, out int length) != System.Buffers.OperationStatus.Done)
                return new("", "contains half of a surrogate pair, which UTF-8 cannot encode. Cut text between characters, or store bytes.");
            rest = rest[length..];
        }
        return null;
    }

    private JsonLoss? Find(object? value, Visit visit)
    {
        if (value is null)
            return null;
        if (_isOpaque)
            return FindInOpaque(value, visit);
        if (_info.Kind == JsonTypeInfoKind.Union)
            return FindInUnion(value, visit);
        Type type = value.GetType();
        if (type != _type && type != _lastPlainCollection)
        {
            if (_runtimeTypes.TryGetValue(type, out JsonLossCheck? derived))
                return derived.Find(value, visit);
            if (FindInUndeclaredType(value, type) is { } typeLoss)
                return typeLoss;
        }
        if (visit.Seen?.Add(value) == false)
            return null;
        if (_needsCopy && FindInCopy(value, omitted: null) is { } stateLoss)
            return stateLoss;
        foreach (Member member in visit.ChecksText ? _members : _membersToVisit)
        {
            if (FindInMember(value, member, visit) is { } memberLoss)
                return memberLoss;
        }
        return _element is null ? null : FindInCollection(value, _element, visit, isExtensionData: false);
    }

    private JsonLoss? FindInOpaque(object value, Visit visit)
    {
        if (_isObject && (_info.Options.UnknownTypeHandling == JsonUnknownTypeHandling.JsonNode ? value is not JsonNode : value is not JsonElement))
        {
            return new("", $"is declared as object, so its {JsonMembers.NameWithoutArity(value.GetType())} would be read as a "
                + $"{_info.Options.UnknownTypeHandling}. Declare the type that it holds.");
        }
        return visit.ChecksText && value is string or char && HasBuiltInConverter ? FindInText(value.ToString()!) : null;
    }

    // JSON does not name the case, so only a copy shows which one is read.
    private JsonLoss? FindInUnion(object union, Visit visit)
    {
        if (_info.UnionDeconstructor!(union) is not ({ } type, { } held))
            return null;
        if (_runtimeTypes[type].Find(held, visit) is { } loss)
            return loss;
        Exception? cause = null;
        try
        {
            if (JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(union, _info), _info) is { } copy
                && _info.UnionDeconstructor(copy) is (var readType, _) && readType == type)
                return null;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            cause = failure;
        }
        return new("", $"holds a {JsonMembers.NameWithoutArity(type)}, which would not be read as that case. Give the union a [JsonUnion] with "
            + "a TypeClassifier that tells its cases apart.", cause);
    }

    private JsonLoss? FindInUndeclaredType(object value, Type type)
    {
        (string name, string declaredName) = (JsonMembers.NameWithoutArity(type), JsonMembers.NameWithoutArity(_type));
        if (_info.Kind == JsonTypeInfoKind.Object)
        {
            return new("", $"holds a {name}, which would be read as a {declaredName}. Declare it as {name}, or give {declaredName} "
                + $"a discriminator for it: [JsonDerivedType(typeof({name}), \"{name}\")].");
        }
        // Any sequence may come back as a list. Only what a subclass adds to a collection is lost.
        FieldInfo[] added = JsonMembers.FindCollectionBaseType(type) is { } baseType && !type.IsAssignableFrom(_type)
            ? [.. JsonTypeState.FieldsOf(type, baseType.IsAssignableFrom(_type) && _type.IsClass ? _type : baseType)]
            : [];
        if (added.Length == 0)
            _lastPlainCollection = type;
        return added.FirstOrDefault(field => !Equals(field.GetValue(value), JsonTypeState.DefaultOf(field.FieldType))) is { } lost
            ? new($".{JsonMembers.PropertyNameOf(lost.Name)}", JsonTypeState.CollectionAdvice)
            : null;
    }

    private JsonLoss? FindInMember(object owner, Member member, Visit visit)
    {
        if (!member.MayBeOmitted && member.Check is not { _needsVisit: true } && !visit.ChecksText)
            return null;
        object? value = member.Get(owner);
        if (member.MayBeOmitted && Equals(value, member.Default))
        {
            if (FindInCopy(owner, member) is { } loss)
                return loss;
            // The copy has shown that the member starts with its default, so omitting it is harmless.
            member.MayBeOmitted = false;
        }
        // Extension data is written as members, so what changes the keys of a dictionary does not apply.
        if (member is { IsExtensionData: true, Check._element: { } element } && value is not null)
            return member.Check.FindInCollection(value, element, visit, isExtensionData: true)?.Under(member.Step);
        return member.ShouldSerialize?.Invoke(owner, value) == false ? null : member.Check?.Find(value, visit)?.Under(member.Step);
    }

    private JsonLoss? FindInCollection(object collection, JsonLossCheck element, Visit visit, bool isExtensionData)
    {
        if (_isStack && JsonMembers.ItemsOf(collection, _info).Cast<object>().Skip(1).Any())
            return new("", "is a stack, which would be read in reverse order. Use a List<T>.");
        if ((visit.ChecksText || RenamesKeys) && !isExtensionData && collection is IDictionary dictionary && FindInKeys(dictionary) is { } keyLoss)
            return keyLoss;
        if (!element._needsVisit && !visit.ChecksText)
            return null;
        // An indexer is several times faster than an enumerator that is called through its interface.
        if (collection is IList list)
        {
            for (int i = 0, count = list.Count; i < count; i++)
            {
                if (element.Find(list[i], visit) is { } loss)
                    return loss.Under("[]");
            }
            return null;
        }
        foreach (object? item in JsonMembers.ItemsOf(collection, _info))
        {
            if (element.Find(item, visit) is { } loss)
                return loss.Under("[]");
        }
        return null;
    }

    private JsonLoss? FindInKeys(IDictionary dictionary) => dictionary.Keys.OfType<string>()
        .Select(key => (_info.Options.DictionaryKeyPolicy?.ConvertName(key) ?? key) == key
            ? FindInText(key)
            : new("", "has a key that DictionaryKeyPolicy changes, and reading does not change it back. Remove the policy."))
        .FirstOrDefault(static loss => loss is not null);

    private JsonLoss? FindInCopy(object value, Member? omitted)
    {
        object copy;
        try
        {
            copy = JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(value, _info), _info)!;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            string advice = _info.Kind != JsonTypeInfoKind.Object ? "Use a collection that JSON can create, such as a List<T>."
                : _state!.IsCreatable ? "See the inner exception."
                : "Give it a parameterless constructor, or a [JsonConstructor] whose parameters have the names and types of its properties.";
            return new("", $"cannot be deserialized again. {advice}", failure);
        }
        if (omitted is not null)
        {
            return Equals(omitted.Get(copy), omitted.Default)
                ? null
                : new(omitted.Step, "is omitted when it is null or zero, and would be read as its initial value. "
                    + "Mark it [JsonIgnore(Condition = JsonIgnoreCondition.Never)].");
        }
        if (_state!.MayAlterValues
            && _members.FirstOrDefault(member => member.IsPlain && !Equals(member.Get(value), member.Get(copy))) is { } altered)
        {
            return new(altered.Step, "would be read with another value, because a setter or the constructor changes it. Move that logic into a "
                + "method, or order the properties with [JsonPropertyOrder].");
        }
        // A field that only backs a restored member is judged as that member, whose converter may change it on purpose.
        return _state.Doubtful.FirstOrDefault(part => !_members.Any(member => Backs(part, member, value) && Backs(part, member, copy))
            && !StateComparer.HaveEqualPart(value, copy, part.Get)) is { } lost
            ? new($".{lost.Name}", lost.Advice)
            : null;

        static bool Backs(JsonTypeState.Part part, Member member, object owner) => Equals(part.Get(owner), member.Get(owner));
    }

    private readonly record struct Visit(bool ChecksText, HashSet<object>? Seen);

    private sealed class Member(JsonPropertyInfo property, JsonLossCheck? check)
    {
        public JsonLossCheck? Check { get; } = check;

        public string Step { get; } = $".{JsonMembers.ClrMemberNameOf(property)}";

        public bool IsExtensionData { get; } = property.IsExtensionData;

        public Func<object, object?> Get { get; } = property.Get!;

        public Func<object, object?, bool>? ShouldSerialize { get; } = property.ShouldSerialize;

        public object? Default { get; } = JsonTypeState.DefaultOf(property.PropertyType);

        /// <summary>Whether it is a text, a number or a similar value that JSON itself always writes and restores exactly.</summary>
        public bool IsPlain => Check is { _isOpaque: true, HasBuiltInConverter: true } && Check._type.IsAssignableTo(typeof(IComparable))
            && ShouldSerialize is null;

        public bool MayBeOmitted { get; set; } = property.ShouldSerialize is not null || property.Options.DefaultIgnoreCondition switch
        {
            JsonIgnoreCondition.Never => false,
            JsonIgnoreCondition.WhenWritingNull => JsonTypeState.DefaultOf(property.PropertyType) is null,
            _ => true,
        };
    }
}

/// <summary>A part of a value that would not be read back.</summary>
/// <param name="Path">The members that lead to it. It has no keys or indexes, which may be confidential.</param>
/// <param name="Problem">The rest of the sentence, and the fix.</param>
/// <param name="Cause">What deserializing has thrown, or null.</param>
internal sealed record JsonLoss(string Path, string Problem, Exception? Cause = null)
{
    public JsonLoss Under(string step) => this with { Path = step + Path };

    public override string ToString() => $"{Path} {Problem}";
}
