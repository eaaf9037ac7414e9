using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Items = (System.Collections.IList Values, System.Collections.IList? Keys);

namespace RaftKv;

/// <summary>Compares a value with the copy that is read from its JSON. The contract only tells what is exempt, and explains a difference.</summary>
internal sealed class JsonLossCheck
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonLossCheck?> Cache = [];

    private readonly JsonTypeInfo _info;
    private readonly bool _isConverted;
    private readonly Member[] _members = [];
    private readonly JsonTypeState.Part[] _doubtful = [];
    private readonly JsonLossCheck? _key;
    private readonly JsonLossCheck? _element;
    private readonly Func<object, object, bool>? _haveEqualItems;

    // The derived types, or the cases of a union.
    private readonly Dictionary<Type, JsonLossCheck> _runtimeTypes = [];

    private JsonLossCheck(JsonTypeInfo info, Dictionary<JsonTypeInfo, JsonLossCheck> built, bool isConverted = false)
    {
        (built[info], _info, _isConverted) = (this, info, isConverted || JsonMembers.HasCustomConverter(info));
        foreach (Type type in JsonMembers.CasesOf(info).Concat(info.PolymorphismOptions?.DerivedTypes
            .Where(derived => derived.TypeDiscriminator != null || info.TypeClassifier != null).Select(static derived => derived.DerivedType) ?? []))
            _runtimeTypes[type] = CheckOf(JsonMembers.TypeInfoOf(type, info.Options))!;
        if (info.Kind is JsonTypeInfoKind.None or JsonTypeInfoKind.Union)
            return;
        _doubtful = JsonTypeState.Of(info).Doubtful;
        // Extension data comes first, because it can explain why another member differs.
        _members = [.. JsonTypeState.Of(info).Restored.Where(static member => !JsonTypeState.IsOneWay(member))
            .OrderBy(static member => !member.IsExtensionData).Select(member => new Member(member, CheckOf(JsonMembers.TypeInfoOf(member))))];
        (_key, _element) = (CheckOf(JsonMembers.TypeInfoOf(info.KeyType, info.Options)), CheckOf(JsonMembers.ElementInfoOf(info)));
        _haveEqualItems = _key is null && _element is { IsLeaf: true } ? StateComparer.Unboxed(info.ElementType!, getter: null) : null;

        JsonLossCheck? CheckOf(JsonTypeInfo? part) => part is null ? null : built.GetValueOrDefault(part) ?? new JsonLossCheck(part, built);
    }

    private bool IsLeaf => _info.Kind == JsonTypeInfoKind.None;

    /// <summary>Returns the first loss, or null. If stored members were merged into the JSON, the copy may have more extension data.</summary>
    public static JsonLoss? Find(object? value, JsonTypeInfo info, Func<object?> read, bool isMerged = false)
    {
        JsonLossCheck? check = Cache.GetValue(info, static root => JsonMembers.WithoutNullable(root) is var plain
            && JsonMembers.ReachableTypes([plain]).TrueForAll(static part => !JsonTypeState.LacksMetadata(part.Info)) ? new(plain, []) : null);
        Visit visit = new(isMerged, info.Options.ReferenceHandler is null ? null : new(ReferenceEqualityComparer.Instance), Owners: []);
        return value is not null && check is { _isConverted: false } && check.FindInCopy(value, read, visit) is { IsExempt: false } loss
            ? loss.Under(JsonMembers.NameWithoutArity(check._info.Type))
            : null;
    }

    private JsonLoss? FindInCopy(object value, Func<object?> read, Visit visit)
    {
        Exception failure;
        try
        {
            return Compare(value, read(), visit);
        }
        catch (Exception caught) when (caught is not OutOfMemoryException)
        {
            failure = caught;
        }
        JsonLossCheck actual = _runtimeTypes.GetValueOrDefault(value.GetType(), this);
        if (actual._info.Kind == JsonTypeInfoKind.Object && actual._info.Type != value.GetType())
            return JsonLoss.OtherType(value.GetType(), _info.Type);
        // Copies of the parts show which one is to blame. If only converters fail, all other parts have been checked in that way.
        JsonLoss? loss = _isConverted ? JsonLoss.Exempt : actual.FindInParts(value, visit);
        return loss is null || (loss.IsExempt && actual._doubtful.Length > 0) ? JsonLoss.Unreadable(value, actual._info, failure) : loss;
    }

    private JsonLoss? FindInParts(object value, Visit visit)
    {
        if (visit.Owners.Contains(value, ReferenceEqualityComparer.Instance))
            return null;
        visit = visit with { Owners = [.. visit.Owners, value] };
        IEnumerable<JsonLoss?> losses =
            _info.UnionDeconstructor?.Invoke(value) is ({ } type, var held) ? [FindIn(held, _runtimeTypes[type], "")]
            : _element is null ? _members.Select(member => FindIn(member.Get(value), member.Check ?? member.ConverterCheck, member.Step))
            : ItemsOf(value) is var (values, keys) ? [.. FindInAll(values, _element), .. FindInAll(keys, _key)] : [];
        return losses.OfType<JsonLoss>().MinBy(static loss => loss.IsExempt);

        IEnumerable<JsonLoss?> FindInAll(IList? items, JsonLossCheck? check) => items?.Cast<object>().Select(item => FindIn(item, check, "[]")) ?? [];

        // NaN can be written only with the attributes of its member.
        JsonLoss? FindIn(object? part, JsonLossCheck? check, string step) => part is null or double or float ? null : check?.FindInCopy(
            part, () => JsonSerializer.Deserialize(JsonSerializer.Serialize(part, check._info), check._info), visit)?.Under(step);
    }

    private JsonLoss? Compare(object? value, object? copy, Visit visit)
    {
        if (value == copy || _isConverted)
            return null;
        if (value is null || copy is null || IsLeaf)
            return StateComparer.AreEqualValues(value, copy) ? null : JsonLoss.Changed(value, copy, _info);
        if (visit.Copies?.GetValueOrDefault(value) == copy)
            return null;
        RuntimeHelpers.EnsureSufficientExecutionStack();
        visit.Copies?[value] = copy;
        JsonLoss? loss = _info.UnionDeconstructor is not { } open ? CompareContents(value, copy, visit) : (open(value), open(copy)) switch
        {
            ((_, null), (_, null)) => null,
            (({ } type, var held), (var copyType, var heldCopy)) when type == copyType => _runtimeTypes[type].Compare(held, heldCopy, visit),
            _ => JsonLoss.Unreadable(value, _info, null),
        };
        if (loss is not null)
            visit.Copies?.Remove(value);
        return loss;
    }

    private JsonLoss? CompareContents(object value, object copy, Visit visit)
    {
        Type type = value.GetType();
        if (type != _info.Type && type == copy.GetType() && _runtimeTypes.TryGetValue(type, out JsonLossCheck? derived))
            return derived._isConverted ? null : derived.CompareContents(value, copy, visit);
        if (_element is null && (type != _info.Type || type != copy.GetType()))
            return StateComparer.AreEqualValues(value, copy) ? null : JsonLoss.OtherType(type, copy.GetType());
        // Any sequence may come back as a list. Only what a subclass adds to a collection is lost.
        if (type != _info.Type && JsonTypeState.FindLostCollectionField(value, copy, _info.Type) is { } added)
            return new($".{JsonMembers.PropertyNameOf(added.Name)}", JsonTypeState.CollectionAdvice);
        foreach (Member member in _members)
        {
            if (member.AreEqual?.Invoke(value, copy) != true && member.Compare(value, copy, visit) is { } loss)
                return loss.Under(member.Step);
        }
        // A query may yield other items each time that it runs. Then its items are copied one by one.
        if (_element is not null && _haveEqualItems?.Invoke(value, copy) != true && CompareItems(value, copy, visit) is { } itemLoss)
            return value is not IEnumerator || copy is IEnumerator ? itemLoss : FindInParts(value, visit) is { IsExempt: false } loss ? loss : null;
        return _doubtful.Length == 0 ? null : CompareDoubtfulState(value, copy);
    }

    // A field that only backs a restored member is judged as that member, whose converter may change it on purpose.
    private JsonLoss? CompareDoubtfulState(object value, object copy) => _doubtful.FirstOrDefault(part =>
        !_members.Any(member => Equals(part.Get(value), member.Get(value)) && Equals(part.Get(copy), member.Get(copy)))
        && !StateComparer.HaveEqualPart(value, copy, part.Get)) is { } lost ? new($".{lost.Name}", lost.Advice) : null;

    private JsonLoss? CompareItems(object collection, object copy, Visit visit)
    {
        (Items items, Items copies) = (ItemsOf(collection), ItemsOf(copy));
        if (items.Values.Count != copies.Values.Count)
            return JsonLoss.Changed(collection, copy, _info);
        for (int i = 0; i < items.Values.Count; i++)
        {
            if (CompareItem(items, i, copies, i, visit) is not { } loss)
                continue;
            Type type = JsonMembers.FindCollectionBaseType(copy.GetType()) ?? copy.GetType();
            return _key is not null || type.Name.Contains("Set", StringComparison.Ordinal) ? CompareInAnyOrder(items, copies, i, loss, visit)
                : JsonMembers.IsStack(type) ? new("", "is a stack, which would be read in reverse order. Use a List<T>.") : loss;
        }
        return null;
    }

    // The order of a set or a dictionary depends on hash codes, or on a comparer that is not stored. An item's text finds its likely copy first.
    private JsonLoss? CompareInAnyOrder(Items items, Items copies, int first, JsonLoss firstLoss, Visit visit)
    {
        HashSet<int> unmatched = [.. Enumerable.Range(first, items.Values.Count - first)];
        ILookup<string, int> byText = unmatched.ToLookup(index => TextOf(copies, index));
        JsonLoss? likeliest = null;
        for (int i = first; i < items.Values.Count && likeliest is null; i++)
        {
            foreach (int other in byText[TextOf(items, i)].Where(unmatched.Contains).Union(unmatched))
            {
                JsonLoss? loss = (i, other) == (first, first) ? firstLoss : CompareItem(items, i, copies, other, visit);
                likeliest = loss is null ? null : likeliest ?? loss;
                if (loss is null && unmatched.Remove(other))
                    break;
            }
        }
        return likeliest;

        string TextOf(Items all, int index) => all.Keys is not null || _element!.IsLeaf
            ? $"{(all.Keys ?? all.Values)[index]}" : JsonSerializer.Serialize(all.Values[index], _element._info);
    }

    private JsonLoss? CompareItem(Items items, int index, Items copies, int other, Visit visit) =>
        (_key?.Compare(items.Keys![index], copies.Keys![other], visit) is { } loss
            ? _info.Options.DictionaryKeyPolicy is null ? loss : new("", "has a key that DictionaryKeyPolicy changes. Remove the policy.")
            : _element!.Compare(items.Values[index], copies.Values[other], visit))?.Under("[]");

    private Items ItemsOf(object all) => (JsonMembers.ItemsOf(all, _info), _key is null ? null : JsonMembers.ItemsOf(all, _info, keys: true));

    // Cycles end at the Copies that have been compared, and at the Owners of the part that is copied alone.
    private readonly record struct Visit(bool IsMerged, Dictionary<object, object>? Copies, object[] Owners);

    private sealed class Member(JsonPropertyInfo property, JsonLossCheck? check)
    {
        /// <summary>Null if the member has a converter of its own. <see cref="ConverterCheck"/> applies that converter to a value alone.</summary>
        public JsonLossCheck? Check => check;

        public JsonLossCheck? ConverterCheck => field ??= JsonMembers.ConvertedInfoOf(property) is { } info ? new(info, [], isConverted: true) : null;

        public string Step { get; } = $".{JsonMembers.ClrMemberNameOf(property)}";

        // A modified contract may mask or encrypt what its own getter returns.
        public Func<object, object?> Get { get; } = property.AttributeProvider is PropertyInfo { CanRead: true } own ? own.GetValue : property.Get!;

        public Func<object, object, bool>? AreEqual { get; } =
            check is { IsLeaf: true } && property.AttributeProvider is PropertyInfo { GetMethod: { DeclaringType.IsClass: true } getter }
                ? StateComparer.Unboxed(getter.ReturnType, getter) : null;

        public JsonLoss? Compare(object owner, object ownerCopy, Visit visit)
        {
            (object? value, object? copy) = (Get(owner), Get(ownerCopy));
            if (property.IsExtensionData)
            {
                return visit.IsMerged || (IsEmpty(value) && IsEmpty(copy)) || check?.Compare(value, copy, visit) is not { } loss ? null
                    : loss.Path == "" ? new("", "would be read with other entries. Remove any key that is also the name of a property.") : loss;
            }
            return !JsonMembers.IsOmitted(property, owner) ? check?.Compare(value, copy, visit)
                : StateComparer.AreEqualValues(value, copy) ? null : new("", "is omitted, and would be read as its initial value. "
                    + "Mark it [JsonIgnore(Condition = JsonIgnoreCondition.Never)], or [JsonIgnore] if it need not be stored.");

            static bool IsEmpty(object? entries) => entries is not IEnumerable items || !items.GetEnumerator().MoveNext();
        }
    }
}
