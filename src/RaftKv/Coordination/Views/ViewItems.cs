using System.Collections;
using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Coordination;

/// <summary>The values of a view, as a dictionary.</summary>
internal sealed class ViewItems<T>(ViewTree<T>? tree) : IReadOnlyDictionary<string, T>
{
    public ViewTree<T>? Tree => tree;

    public int Count => tree?.Count ?? 0;

    public IEnumerable<string> Keys => All.Select(static item => item.Name);

    public IEnumerable<T> Values => All.Select(static item => item.Value);

    private IEnumerable<ViewItem<T>> All => ViewTree<T>.Align(null, tree).Select(static change => change.Current!);

    public T this[string key] => (Find(key) ?? throw new KeyNotFoundException($"The view has no item '{key}'.")).Value;

    public ViewItem<T>? Find(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return ViewTree<T>.Find(tree, name);
    }

    public bool ContainsKey(string key) => Find(key) is not null;

    public bool TryGetValue(string key, [MaybeNullWhen(false)] out T value)
    {
        ViewItem<T>? item = Find(key);
        value = item is null ? default : item.Value;
        return item is not null;
    }

    public IEnumerator<KeyValuePair<string, T>> GetEnumerator() =>
        All.Select(static item => KeyValuePair.Create(item.Name, item.Value)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
