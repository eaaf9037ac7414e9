using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Coordination;

/// <summary>The values of a view. Those of a mutable type are kept as JSON, so that no reader can change what the others see.</summary>
internal sealed class ViewItems<T> : IReadOnlyDictionary<string, T>
{
    private readonly ImmutableSortedDictionary<string, Entry> _entries;
    private readonly JsonTypeInfo<T> _type;
    private readonly bool _isShared;

    public ViewItems(JsonTypeInfo<T> type)
        : this(ImmutableSortedDictionary.Create<string, Entry>(StringComparer.Ordinal), type, Immutability.IsImmutableWhenDeserialized(type))
    {
    }

    private ViewItems(ImmutableSortedDictionary<string, Entry> entries, JsonTypeInfo<T> type, bool isShared) =>
        (_entries, _type, _isShared) = (entries, type, isShared);

    public int Count => _entries.Count;

    public IEnumerable<string> Keys => _entries.Keys;

    public IEnumerable<T> Values => _entries.Values.Select(ValueOf);

    public T this[string key] => ValueOf(_entries[key]);

    /// <summary>Deserializes a value and adds it, unless it is null.</summary>
    public ViewItems<T> Add(string name, KeyValue pair) => JsonValueDeserializer.Deserialize(pair, _type) is { } value
        ? new(_entries.Add(name, _isShared ? new Entry(value, null) : new Entry(default, pair)), _type, _isShared)
        : this;

    public ViewItems<T> Remove(string name) => new(_entries.Remove(name), _type, _isShared);

    public bool ContainsKey(string key) => _entries.ContainsKey(key);

    public bool TryGetValue(string key, [MaybeNullWhen(false)] out T value)
    {
        bool isFound = _entries.TryGetValue(key, out Entry entry);
        value = ValueOf(entry);
        return isFound;
    }

    public IEnumerator<KeyValuePair<string, T>> GetEnumerator() =>
        _entries.Select(entry => KeyValuePair.Create(entry.Key, ValueOf(entry.Value))).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private T ValueOf(Entry entry) => (entry.Pair is null ? entry.Shared : JsonValueDeserializer.Deserialize(entry.Pair, _type))!;

    private readonly record struct Entry(T? Shared, KeyValue? Pair);
}
