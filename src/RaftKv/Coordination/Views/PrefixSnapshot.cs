using System.Collections.Immutable;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Coordination;

/// <summary>An immutable snapshot of the values under a prefix at one revision.</summary>
/// <remarks>All readers share the same value objects, so use an immutable type.</remarks>
public sealed class PrefixSnapshot<T>
{
    private readonly ImmutableSortedDictionary<string, T> _items;
    private readonly ImmutableSortedDictionary<string, Exception> _decodeErrorsByName;

    private PrefixSnapshot(ImmutableSortedDictionary<string, T> items, ImmutableSortedDictionary<string, Exception> decodeErrorsByName) =>
        (_items, _decodeErrorsByName) = (items, decodeErrorsByName);

    /// <summary>The store revision of this snapshot.</summary>
    public long Revision { get; private init; }

    /// <summary>The values by name, in ordinal order. A name is the key without the prefix.</summary>
    public IReadOnlyDictionary<string, T> Items => _items;

    /// <summary>The names whose values could not be deserialized, each with its exception. They are not included in <see cref="Items"/>.</summary>
    public IReadOnlyDictionary<string, Exception> Unreadable => _decodeErrorsByName;

    /// <summary>The revision at which items changed last, as far as the view has seen.</summary>
    internal long LastChangeRevision { get; private init; }

    internal static PrefixSnapshot<T> ApplyChanges(
        PrefixSnapshot<T>? previous, IEnumerable<(string Name, KeyValue? Pair)> changes, long revision, JsonTypeInfo<T> type)
    {
        ImmutableSortedDictionary<string, T> items = previous?._items ?? ImmutableSortedDictionary.Create<string, T>(StringComparer.Ordinal);
        ImmutableSortedDictionary<string, Exception> decodeErrorsByName =
            previous?._decodeErrorsByName ?? ImmutableSortedDictionary.Create<string, Exception>(StringComparer.Ordinal);
        long lastChangeRevision = previous?.LastChangeRevision ?? revision;
        foreach ((string name, KeyValue? pair) in changes)
        {
            (items, decodeErrorsByName, lastChangeRevision) = (items.Remove(name), decodeErrorsByName.Remove(name), revision);
            try
            {
                using AmbientContext.Scope ambient = AmbientContext.Preserve();
                if (pair is not null && JsonValueDeserializer.Deserialize(pair, type) is { } value)
                    items = items.Add(name, value);
            }
            catch (Exception error)
            {
                // Constructors and converters of the type may throw anything.
                decodeErrorsByName = decodeErrorsByName.Add(name, error);
            }
        }
        return new PrefixSnapshot<T>(items, decodeErrorsByName) { Revision = revision, LastChangeRevision = lastChangeRevision };
    }
}
