using RaftKv.Raft;

namespace RaftKv.Watch;

/// <summary>
/// An interval tree of the watched ranges: a treap ordered by start key, in which each node stores the highest end in its subtree. A search takes
/// logarithmic time per matching range. Not thread-safe.
/// </summary>
internal sealed class RangeTree
{
    // A fixed seed makes the tree deterministic. The priorities are independent of the keys, which keeps the tree balanced.
    private readonly SplittableRandom _priorities = new(1);
    private Node? _root;

    /// <summary>The total number of nodes that searches have visited.</summary>
    public long Steps { get; private set; }

    /// <summary>Adds a group. No other group in the tree may have the same range.</summary>
    public void Add(WatchGroup group)
    {
        (Node? before, Node? after) = Split(_root, group.Keys);
        _root = Join(Join(before, new Node(group, _priorities.Next(int.MaxValue))), after);
    }

    public void Remove(WatchGroup group) => _root = Remove(_root!, group);

    public void Clear() => _root = null;

    /// <summary>Collects the groups whose ranges contain a key.</summary>
    public void Find(ReadOnlySpan<byte> key, List<WatchGroup> found) => Find(_root, key, found);

    private void Find(Node? node, ReadOnlySpan<byte> key, List<WatchGroup> found)
    {
        for (; node is not null; node = node.Right)
        {
            Steps++;
            if (node.Furthest.End is { } end && end.Span.SequenceCompareTo(key) <= 0)
                return;
            Find(node.Left, key, found);
            if (node.Group.Keys.Start.Span.SequenceCompareTo(key) > 0)
                return;
            if (node.Group.Keys.Contains(key))
                found.Add(node.Group);
        }
    }

    private static Node? Remove(Node node, WatchGroup group)
    {
        if (node.Group == group)
            return Join(node.Left, node.Right);
        return Compare(group.Keys, node.Group.Keys) < 0
            ? node.With(Remove(node.Left!, group), node.Right)
            : node.With(node.Left, Remove(node.Right!, group));
    }

    private static (Node? Before, Node? After) Split(Node? node, KeyRange at)
    {
        if (node is null)
            return default;
        bool isAfter = Compare(at, node.Group.Keys) < 0;
        (Node? before, Node? after) = Split(isAfter ? node.Left : node.Right, at);
        return isAfter ? (before, node.With(after, node.Right)) : (node.With(node.Left, before), after);
    }

    private static Node? Join(Node? before, Node? after)
    {
        if (before is null || after is null)
            return before ?? after;
        return before.Priority > after.Priority
            ? before.With(before.Left, Join(before.Right, after))
            : after.With(Join(before, after.Left), after.Right);
    }

    private static int Compare(KeyRange left, KeyRange right) =>
        left.Start.Span.SequenceCompareTo(right.Start.Span) is not 0 and var order ? order : CompareEnds(left, right);

    // An unbounded end sorts after every other end.
    private static int CompareEnds(KeyRange left, KeyRange right) =>
        left.End is { } one && right.End is { } other ? one.Span.SequenceCompareTo(other.Span) : right.End.HasValue.CompareTo(left.End.HasValue);

    private sealed class Node(WatchGroup group, int priority)
    {
        public WatchGroup Group { get; } = group;

        public int Priority => priority;

        public Node? Left { get; private set; }

        public Node? Right { get; private set; }

        /// <summary>The range with the highest end in this subtree.</summary>
        public KeyRange Furthest { get; private set; } = group.Keys;

        public Node With(Node? left, Node? right)
        {
            (Left, Right) = (left, right);
            Furthest = Later(Later(Group.Keys, left), right);
            return this;
        }

        private static KeyRange Later(KeyRange keys, Node? child) =>
            child is not null && CompareEnds(child.Furthest, keys) > 0 ? child.Furthest : keys;
    }
}
