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

    /// <summary>How many changes the view had applied. Snapshots with the same count differ only in their revision.</summary>
    internal long ChangeCount { get; private init; }

    /// <summary>The state before the first load.</summary>
    internal static PrefixSnapshot<T> Empty { get; } =
        new(new ViewItems<T>(null), ImmutableSortedDictionary.Create<string, Exception>(StringComparer.Ordinal));

    /// <summary>Returns a value of <see cref="Items"/> with its <see cref="ViewItem{T}.ModRevision"/>, or null if there is none.</summary>
    /// <param name="name">The key without the prefix.</param>
    public ViewItem<T>? GetItem(string name) => _items.Find(name);

    /// <summary>Lists the items that were added, written or removed since another snapshot of the same view, in the order of their names.</summary>
    /// <param name="earlier">The snapshot that you saw last. With null, all items count as added.</param>
    /// <remarks>The cost follows the number of changes, also if the view has read its prefix again in between.</remarks>
    public IEnumerable<ViewChange<T>> ChangesSince(PrefixSnapshot<T>? earlier) =>
        ViewTree<T>.Align(earlier?._items.Tree, _items.Tree).Where(static change => change.Previous != change.Current);

    /// <param name="update">The changes, by name instead of by key.</param>
    /// <param name="createItem">Deserializes a pair, and returns null for a JSON null.</param>
    /// <param name="reportUnreadable">Called for each name that has become unreadable.</param>
    internal PrefixSnapshot<T> Apply(RangeUpdate update, Func<string, KeyValue, ViewItem<T>?> createItem, Action<string, Exception> reportUnreadable)
    {
        ViewTree<T>? tree = _items.Tree;
        ImmutableSortedDictionary<string, Exception> decodeErrorsByName = _decodeErrorsByName;
        long changeCount = ChangeCount;
        foreach ((string name, KeyValue? pair) in update.ReplacesAll ? DifferencesTo([.. update.Changes]) : update.Changes)
        {
            bool wasUnreadable = decodeErrorsByName.ContainsKey(name);
            decodeErrorsByName = decodeErrorsByName.Remove(name);
            ViewItem<T>? item = null;
            try
            {
                using AmbientContext.Scope ambient = AmbientContext.Preserve();
                if (pair is not null)
                    item = createItem(name, pair);
            }
            catch (Exception error)
            {
                // Constructors and converters of the type may throw anything.
                decodeErrorsByName = decodeErrorsByName.Add(name, error);
                if (!wasUnreadable)
                    reportUnreadable(name, error);
            }
            tree = ViewTree<T>.Set(tree, name, item);
            changeCount++;
        }
        return new PrefixSnapshot<T>(new ViewItems<T>(tree), decodeErrorsByName) { Revision = update.Revision, ChangeCount = changeCount };
    }

    // A reload keeps the unchanged items, so that the snapshots before and after it share them.
    private IEnumerable<(string Name, KeyValue? Pair)> DifferencesTo((string Name, KeyValue? Pair)[] pairs) =>
        _items.Keys.Concat(_decodeErrorsByName.Keys).Except(pairs.Select(static read => read.Name))
            .Select(static name => (name, (KeyValue?)null))
            .Concat(pairs.Where(read => _items.Find(read.Name)?.IsFrom(read.Pair!) != true));
}
