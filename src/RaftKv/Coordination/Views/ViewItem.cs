using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Coordination;

/// <summary>A value of a view, with the revision that wrote it.</summary>
public sealed class ViewItem<T>
{
    private readonly T? _sharedValue;

    // A value of a mutable type is kept as JSON, so that no reader can change what the others see.
    private readonly KeyValue? _pair;
    private readonly JsonTypeInfo<T> _type;
    private readonly int _valueHash;

    private ViewItem(string name, KeyValue pair, JsonTypeInfo<T> type, T value, bool isShared)
    {
        (Name, ModRevision, _type, _valueHash) = (name, pair.ModRevision, type, HashOf(pair));
        if (isShared)
            _sharedValue = value;
        else
            _pair = pair;
    }

    /// <summary>The <see cref="KeyValue.KeyText"/> without the view's prefix.</summary>
    public string Name { get; }

    /// <summary>The value. Readers share a value of an immutable type. A value of any other type is deserialized for each access.</summary>
    public T Value => (_pair is null ? _sharedValue : JsonValueDeserializer.Deserialize(_pair, _type))!;

    /// <inheritdoc cref="KeyValue.ModRevision"/>
    public long ModRevision { get; }

    /// <summary>Deserializes a pair. Returns null for a JSON null.</summary>
    internal static ViewItem<T>? Create(string name, KeyValue pair, JsonTypeInfo<T> type, bool isShared) =>
        JsonValueDeserializer.Deserialize(pair, type) is { } value ? new(name, pair, type, value, isShared) : null;

    /// <summary>Whether this item was created from the same put. A restored store can repeat a revision with another value.</summary>
    internal bool IsFrom(KeyValue pair) => pair.ModRevision == ModRevision && HashOf(pair) == _valueHash;

    private static int HashOf(KeyValue pair)
    {
        HashCode hash = default;
        hash.AddBytes(pair.Value.Span);
        return hash.ToHashCode();
    }
}
