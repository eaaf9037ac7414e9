using System.Collections;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftKv.Objects;

/// <summary>
/// A hash of a state as it is in memory: its fields, run-time types, comparers and shared references. A snapshot is accepted only if the state that
/// is read from it has the same fingerprint. The two states need not be in memory together.
/// </summary>
/// <remarks>Fingerprints are comparable only within one process.</remarks>
internal sealed class StateFingerprint
{
    private readonly Func<object, TypeLayout> _layoutOf;
    private readonly Dictionary<object, FieldSummary> _fieldSummaries = [];

    // The objects visited so far. The value is whether any reference to the object lets commands mutate it.
    private readonly Dictionary<object, bool> _mutabilityBySeenObject = new(ReferenceEqualityComparer.Instance);

    public StateFingerprint(object state, Func<object, TypeLayout> layoutOf)
    {
        _layoutOf = layoutOf;
        FieldSummary root = _fieldSummaries[typeof(StateFingerprint)] = new FieldSummary(state.GetType().Name, 0);
        Hash = root.HashSum = HashObjectGraph(state, root, isReadOnlyView: false);
        _mutabilityBySeenObject.Clear();
        _mutabilityBySeenObject.TrimExcess();
    }

    public ulong Hash { get; }

    /// <summary>Describes the collections whose comparers the copy has lost, with the fix. Returns null if there are none.</summary>
    public string? DescribeLostComparers(StateFingerprint copy) =>
        JoinMatchingPaths(
            copy, static (original, other) => other is not null && !original.Comparers.IsSubsetOf(other.Comparers)) is { Length: > 0 } paths
            ? $"A JSON round trip would lose the comparer of {paths}. Derive a collection class whose constructor passes the comparer."
            : null;

    /// <summary>Describes the member in which the copy differs, with the fix. Returns null if the copy is identical.</summary>
    public string? DescribeRoundTripLoss(StateFingerprint copy)
    {
        if (Hash == copy.Hash)
            return null;
        if (JoinMatchingPaths(copy, static (original, other) =>
            original.HasSharedMutableObject && other?.HasSharedMutableObject != true) is { Length: > 0 } sharedPaths)
        {
            return $"A JSON round trip would duplicate an object that is referenced twice, once in {sharedPaths}. "
                + "Replace one reference with the object's ID, or make the object an immutable record.";
        }
        foreach ((FieldSummary original, FieldSummary other) in FindDifferingFields(copy))
        {
            if (original.Types.Except(other.Types).FirstOrDefault() is { } lostType && other.Types.Except(original.Types).Any())
            {
                return $"{original.Path} holds a {JsonMembers.NameWithoutArity(lostType)}, which JSON would deserialize as a "
                    + $"{JsonMembers.NameWithoutArity(other.Types.Except(original.Types).First())}. "
                    + "Declare the member with the type that it holds.";
            }
        }
        FieldSummary deepestDifference = FindDifferingFields(copy)[^1].Own;
        return DescribeLostComparers(copy) ?? $"A JSON round trip would change the value of {deepestDifference.Path}. "
            + (deepestDifference.Types.Any(JsonMembers.IsStack)
                ? "JSON reverses a stack: use a List<T>."
                : "Store the value in a public property with get and set of an ordinary class, and check any converter, setter or "
                    + "initializer that changes it. Mark a cache [JsonIgnore].");
    }

    /// <summary>Returns the path of the innermost member in which the two states differ.</summary>
    public string FindDifferingPath(StateFingerprint other) =>
        FindDifferingFields(other) is [.., var deepestDifference] ? deepestDifference.Own.Path : _fieldSummaries.Values.First().Path;

    private static ulong Mix(ulong hash, ulong value)
    {
        ulong mixed = ((hash * 0x9E3779B97F4A7C15) + value + 1) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 29)) * 0x94D049BB133111EB;
        return mixed ^ (mixed >> 32);
    }

    private static ulong HashBytes(ReadOnlySpan<byte> bytes)
    {
        HashCode hash = new();
        hash.AddBytes(bytes);
        return Mix((uint)hash.ToHashCode(), (ulong)bytes.Length);
    }

    private static ulong HashScalar(object value) => value switch
    {
        string text => HashBytes(MemoryMarshal.AsBytes(text.AsSpan())),
        long number => (ulong)number,
        double number => double.IsNaN(number) ? ulong.MaxValue : BitConverter.DoubleToUInt64Bits(number),
        decimal number => Mix((uint)number.GetHashCode(), number.Scale),
        DateTime time => Mix((ulong)time.Ticks, (ulong)time.Kind),
        DateTimeOffset time => Mix((ulong)time.Ticks, (ulong)time.Offset.Ticks),
        JsonElement json => HashScalar(json.ValueKind == JsonValueKind.Undefined ? "" : JsonNode.Parse(json.GetRawText())?.ToJsonString() ?? "null"),
        JsonDocument json => HashScalar(json.RootElement),
        JsonNode json => HashScalar(json.ToJsonString()),
        Uri uri => HashScalar(uri.OriginalString),
        ValueType => (uint)value.GetHashCode(),
        _ => HashScalar(value.ToString() ?? ""),
    };

    // Returns the members that differ, from the outermost to the innermost.
    private (FieldSummary Own, FieldSummary Other)[] FindDifferingFields(StateFingerprint copy) =>
    [
        .. _fieldSummaries.Where(
            entry => copy._fieldSummaries.TryGetValue(entry.Key, out FieldSummary? other) && other.HashSum != entry.Value.HashSum)
            .Select(entry => (Own: entry.Value, copy._fieldSummaries[entry.Key])).OrderBy(static pair => pair.Own.Depth),
    ];

    private string JoinMatchingPaths(StateFingerprint copy, Func<FieldSummary, FieldSummary?, bool> predicate) => string.Join(", ", _fieldSummaries
        .Where(entry => predicate(entry.Value, copy._fieldSummaries.GetValueOrDefault(entry.Key))).Select(static entry => entry.Value.Path)
        .Distinct().Order(StringComparer.Ordinal));

    private ulong HashObjectGraph(object? value, FieldSummary summary, bool isReadOnlyView)
    {
        if (value is null)
            return 0;
        if (value is JsonNode or JsonDocument)
            return HashScalar(value);
        TypeLayout layout = summary.LastLayout is { } lastLayout && lastLayout.Type == value.GetType()
            ? lastLayout
            : summary.LastLayout = _layoutOf(value);
        Type type = isReadOnlyView && layout.IsPlainListOrArray ? typeof(IEnumerable) : layout.Type;
        if (type != summary.LastType)
            summary.Types.Add(summary.LastType = type);
        ulong hash = (uint)type.GetHashCode();
        if (layout.IsFrameworkValue || value is string or Enum)
            return Mix(hash, HashScalar(value));
        if (layout.HasReferenceIdentity && value is not Array { Length: 0 } && IsSharedMutable(value, !isReadOnlyView))
        {
            summary.HasSharedMutableObject = true;
            return 1;
        }
        if (value is byte[] or ReadOnlyMemory<byte> or Memory<byte>)
            return Mix(hash, HashBytes((value as ReadOnlyMemory<byte>? ?? value as Memory<byte>? ?? (byte[])value).Span));
        System.Runtime.CompilerServices.RuntimeHelpers.EnsureSufficientExecutionStack();
        foreach (TypeLayout.FieldAccessor accessor in layout.Fields)
        {
            ref FieldSummary? existingSummary = ref CollectionsMarshal.GetValueRefOrAddDefault(_fieldSummaries, accessor, out _);
            FieldSummary childSummary = existingSummary ??= new FieldSummary($"{summary.Path}.{accessor.Name}", summary.Depth + 1);
            ulong fieldHash = HashObjectGraph(accessor.Getter(value), childSummary, accessor.IsReadOnlyView);
            childSummary.HashSum += Mix(0, fieldHash);
            hash = Mix(hash, fieldHash);
        }
        return layout.IsCollection && !layout.IsDefaultImmutableArray(value) ? Mix(hash, HashItems((IEnumerable)value, layout, summary)) : hash;
    }

    private ulong HashItems(IEnumerable items, TypeLayout layout, FieldSummary summary)
    {
        ulong hash = 0;
        if (items is IDictionary map)
        {
            for (IDictionaryEnumerator entry = map.GetEnumerator(); entry.MoveNext();)
                AddItemHash(
                    Mix(HashObjectGraph(entry.Key, summary, isReadOnlyView: false), HashObjectGraph(entry.Value, summary, layout.HasReadOnlyItems)));
        }
        else
        {
            foreach (object? item in items)
                AddItemHash(HashObjectGraph(item, summary, layout.HasReadOnlyItems));
        }
        if (layout.ComparerIdentityOf(items) is not { } comparer)
            return hash;
        summary.Comparers.Add(comparer);
        return Mix(hash, (uint)comparer.GetHashCode());

        void AddItemHash(ulong itemHash) => hash = layout.IsUnordered ? hash + Mix(0, itemHash) : Mix(hash, itemHash);
    }

    private bool IsSharedMutable(object value, bool isMutableReference)
    {
        ref bool hasMutableReference = ref CollectionsMarshal.GetValueRefOrAddDefault(_mutabilityBySeenObject, value, out bool wasSeen);
        hasMutableReference |= isMutableReference;
        return wasSeen && hasMutableReference;
    }

    /// <summary>Aggregates all values of one field. The path is the first one by which the field was reached.</summary>
    private sealed class FieldSummary(string path, int depth)
    {
        public string Path => path;

        public int Depth => depth;

        public ulong HashSum { get; set; }

        public bool HasSharedMutableObject { get; set; }

        public HashSet<Type> Types { get; } = [];

        public HashSet<object> Comparers { get; } = [];

        public TypeLayout? LastLayout { get; set; }

        public Type? LastType { get; set; }
    }
}
