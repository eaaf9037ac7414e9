using System.Collections.Immutable;

namespace RaftKv.Coordination;

/// <summary>An immutable snapshot of the values under a prefix at one revision.</summary>
public sealed class PrefixSnapshot<T>
{
    private readonly ViewItems<T> _items;
    private readonly ImmutableSortedDictionary<string, Exception> _decodeErrorsByName;

    private PrefixSnapshot(ViewItems<T> items, ImmutableSortedDictionary<string, Exception> decodeErrorsByName) =>
        (_items, _decodeErrorsByName) = (items, decodeErrorsByName);

    /// <summary>The store revision of this snapshot.</summary>
    public long Revision { get; private init; }

    /// <summary>The values by name, in ordinal order. A name is the <see cref="KeyValue.KeyText"/> without the prefix.</summary>
    /// <remarks>Readers share the values of an immutable type. A value of any other type is deserialized for each access.</remarks>
    public IReadOnlyDictionary<string, T> Items => _items;

    /// <summary>The names whose values could not be deserialized, each with its exception. They are not included in <see cref="Items"/>.</summary>
    public IReadOnlyDictionary<string, Exception> Unreadable => _decodeErrorsByName;

    /// <summary>The revision at which items changed last, as far as the view has seen.</summary>
    internal long LastChangeRevision { get; private init; }

    internal static PrefixSnapshot<T> ApplyChanges(
        PrefixSnapshot<T>? previous, IEnumerable<(string Name, KeyValue? Pair)> changes, long revision, ViewItems<T> noItems,
        Action<string, Exception> reportUnreadable)
    {
        ViewItems<T> items = previous?._items ?? noItems;
        ImmutableSortedDictionary<string, Exception> decodeErrorsByName =
            previous?._decodeErrorsByName ?? ImmutableSortedDictionary.Create<string, Exception>(StringComparer.Ordinal);
        long lastChangeRevision = previous?.LastChangeRevision ?? revision;
        foreach ((string name, KeyValue? pair) in changes)
        {
            bool wasUnreadable = decodeErrorsByName.ContainsKey(name);
            (items, decodeErrorsByName, lastChangeRevision) = (items.Remove(name), decodeErrorsByName.Remove(name), revision);
            try
            {
                using AmbientContext.Scope ambient = AmbientContext.Preserve();
                if (pair is not null)
                    items = items.Add(name, pair);
            }
            catch (Exception error)
            {
                // Constructors and converters of the type may throw anything.
                decodeErrorsByName = decodeErrorsByName.Add(name, error);
                if (!wasUnreadable)
                    reportUnreadable(name, error);
            }
        }
        return new PrefixSnapshot<T>(items, decodeErrorsByName) { Revision = revision, LastChangeRevision = lastChangeRevision };
    }
}
