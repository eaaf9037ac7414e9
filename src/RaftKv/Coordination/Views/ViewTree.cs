namespace RaftKv.Coordination;

/// <summary>A node of an immutable AVL tree of items, ordered by name. Null is the empty tree.</summary>
/// <remarks>Versions share their unchanged subtrees, so a comparison can skip those. .NET's immutable collections hide their nodes.</remarks>
internal sealed class ViewTree<T>
{
    private readonly ViewTree<T>? _left;
    private readonly ViewItem<T> _item;
    private readonly ViewTree<T>? _right;
    private readonly int _height;

    private ViewTree(ViewTree<T>? left, ViewItem<T> item, ViewTree<T>? right)
    {
        (_left, _item, _right) = (left, item, right);
        _height = Math.Max(HeightOf(left), HeightOf(right)) + 1;
        Count = (left?.Count ?? 0) + 1 + (right?.Count ?? 0);
    }

    public int Count { get; }

    public static ViewItem<T>? Find(ViewTree<T>? tree, string name)
    {
        while (tree is not null && string.CompareOrdinal(name, tree._item.Name) is var order and not 0)
            tree = order < 0 ? tree._left : tree._right;
        return tree?._item;
    }

    /// <summary>Adds or replaces an item. Null removes it.</summary>
    public static ViewTree<T>? Set(ViewTree<T>? tree, string name, ViewItem<T>? item)
    {
        if (tree is null)
            return item is null ? null : new(null, item, null);
        int order = string.CompareOrdinal(name, tree._item.Name);
        if (order < 0)
            return Balance(Set(tree._left, name, item), tree._item, tree._right);
        if (order > 0)
            return Balance(tree._left, tree._item, Set(tree._right, name, item));
        if (item is not null)
            return new(tree._left, item, tree._right);
        if (tree._right is not { } successor)
            return tree._left;
        while (successor._left is not null)
            successor = successor._left;
        return Balance(tree._left, successor._item, Set(tree._right, successor._item.Name, null));
    }

    /// <summary>Pairs up the items of two trees in the order of their names, except those in subtrees that both share.</summary>
    public static IEnumerable<ViewChange<T>> Align(ViewTree<T>? earlier, ViewTree<T>? later)
    {
        (Cursor previous, Cursor current) = (new Cursor(earlier), new Cursor(later));
        while (true)
        {
            if (previous.Subtree == current.Subtree)
                previous.Subtree = current.Subtree = null;
            // Only the taller subtree is opened, because it may contain the other.
            if (HeightOf(previous.Subtree) > HeightOf(current.Subtree))
                previous.Descend();
            else if (current.Subtree is not null)
                current.Descend();
            else if ((previous.NextItem ?? current.NextItem) is null)
                yield break;
            else
                yield return TakeFirstName(previous, current);
        }
    }

    private static ViewChange<T> TakeFirstName(Cursor previous, Cursor current)
    {
        int order = previous.NextItem is not { } left ? 1 : current.NextItem is not { } right ? -1 : string.CompareOrdinal(left.Name, right.Name);
        ViewItem<T>? previousItem = order <= 0 ? previous.TakeItem() : null;
        ViewItem<T>? currentItem = order >= 0 ? current.TakeItem() : null;
        return new ViewChange<T>((previousItem ?? currentItem)!.Name, previousItem, currentItem);
    }

    private static int HeightOf(ViewTree<T>? tree) => tree?._height ?? 0;

    private static ViewTree<T> Balance(ViewTree<T>? left, ViewItem<T> item, ViewTree<T>? right)
    {
        if (left is not null && left._height > HeightOf(right) + 1)
        {
            return left._right is { } inner && inner._height > HeightOf(left._left)
                ? new(new(left._left, left._item, inner._left), inner._item, new(inner._right, item, right))
                : new(left._left, left._item, new(left._right, item, right));
        }
        if (right is not null && right._height > HeightOf(left) + 1)
        {
            return right._left is { } inner && inner._height > HeightOf(right._right)
                ? new(new(left, item, inner._left), inner._item, new(inner._right, right._item, right._right))
                : new(new(left, item, right._left), right._item, right._right);
        }
        return new(left, item, right);
    }

    /// <summary>The rest of a walk in order: a subtree, and then each ancestor's item and right subtree.</summary>
    private sealed class Cursor(ViewTree<T>? tree)
    {
        private readonly Stack<ViewTree<T>> _ancestors = new();

        public ViewTree<T>? Subtree { get; set; } = tree;

        public ViewItem<T>? NextItem => _ancestors.TryPeek(out ViewTree<T>? node) ? node._item : null;

        public void Descend()
        {
            _ancestors.Push(Subtree!);
            Subtree = Subtree!._left;
        }

        public ViewItem<T> TakeItem()
        {
            ViewTree<T> node = _ancestors.Pop();
            Subtree = node._right;
            return node._item;
        }
    }
}
