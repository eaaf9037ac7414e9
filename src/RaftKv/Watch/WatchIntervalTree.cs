using RaftKv.Raft;

namespace RaftKv.Watch;

/// <summary>
/// An interval tree of the watched ranges: a treap ordered by start key, in which each node stores the highest end in its subtree. A search takes
/// logarithmic time per matching range. Not thread-safe.
/// </summary>
internal sealed class WatchIntervalTree
{
    // A fixed seed makes the tree deterministic. The priorities are independent of the keys, which keeps the tree balanced.
    private readonly SplittableRandom _priorityGenerator = new(1);
    private Node? _root;

    /// <summary>The total number of nodes that searches have visited.</summary>
    public long VisitedNodeCount { get; private set; }

    /// <summary>Adds a group. No other group in the tree may have the same range.</summary>
    public void Add(KeyRangeWatcherGroup group)
    {
        (Node? leftTree, Node? rightTree) = Split(_root, group.Keys);
        _root = Join(Join(leftTree, new Node(group, _priorityGenerator.Next(int.MaxValue))), rightTree);
    }

    public void Remove(KeyRangeWatcherGroup group) => _root = Remove(_root!, group);

    public void Clear() => _root = null;

    /// <summary>Collects the groups whose ranges contain a key.</summary>
    public void CollectGroupsContaining(ReadOnlySpan<byte> key, List<KeyRangeWatcherGroup> matchingGroups) =>
        CollectGroupsContaining(_root, key, matchingGroups);

    private void CollectGroupsContaining(Node? node, ReadOnlySpan<byte> key, List<KeyRangeWatcherGroup> matchingGroups)
    {
        for (; node is not null; node = node.Right)
        {
            VisitedNodeCount++;
            if (node.RangeWithHighestEnd.End is { } end && end.Span.SequenceCompareTo(key) <= 0)
                return;
            CollectGroupsContaining(node.Left, key, matchingGroups);
            if (node.Group.Keys.Start.Span.SequenceCompareTo(key) > 0)
                return;
            if (node.Group.Keys.Contains(key))
                matchingGroups.Add(node.Group);
        }
    }

    private static Node? Remove(Node node, KeyRangeWatcherGroup group)
    {
        if (node.Group == group)
            return Join(node.Left, node.Right);
        return Compare(group.Keys, node.Group.Keys) < 0
            ? node.SetChildren(Remove(node.Left!, group), node.Right)
            : node.SetChildren(node.Left, Remove(node.Right!, group));
    }

    private static (Node? Before, Node? After) Split(Node? node, KeyRange pivot)
    {
        if (node is null)
            return default;
        bool isAfterPivot = Compare(pivot, node.Group.Keys) < 0;
        (Node? leftTree, Node? rightTree) = Split(isAfterPivot ? node.Left : node.Right, pivot);
        return isAfterPivot ? (leftTree, node.SetChildren(rightTree, node.Right)) : (node.SetChildren(node.Left, leftTree), rightTree);
    }

    private static Node? Join(Node? leftTree, Node? rightTree)
    {
        if (leftTree is null || rightTree is null)
            return leftTree ?? rightTree;
        return leftTree.Priority > rightTree.Priority
            ? leftTree.SetChildren(leftTree.Left, Join(leftTree.Right, rightTree))
            : rightTree.SetChildren(Join(leftTree, rightTree.Left), rightTree.Right);
    }

    private static int Compare(KeyRange left, KeyRange right) =>
        left.Start.Span.SequenceCompareTo(right.Start.Span) is not 0 and var startComparison ? startComparison : CompareEnds(left, right);

    // An unbounded end sorts after every other end.
    private static int CompareEnds(KeyRange left, KeyRange right) =>
        left.End is { } leftEnd && right.End is { } rightEnd
            ? leftEnd.Span.SequenceCompareTo(rightEnd.Span)
            : right.End.HasValue.CompareTo(left.End.HasValue);

    private sealed class Node(KeyRangeWatcherGroup group, int priority)
    {
        public KeyRangeWatcherGroup Group { get; } = group;

        public int Priority => priority;

        public Node? Left { get; private set; }

        public Node? Right { get; private set; }

        /// <summary>The range with the highest end in this subtree.</summary>
        public KeyRange RangeWithHighestEnd { get; private set; } = group.Keys;

        public Node SetChildren(Node? left, Node? right)
        {
            (Left, Right) = (left, right);
            RangeWithHighestEnd = MaxByEnd(MaxByEnd(Group.Keys, left), right);
            return this;
        }

        private static KeyRange MaxByEnd(KeyRange keyRange, Node? child) =>
            child is not null && CompareEnds(child.RangeWithHighestEnd, keyRange) > 0 ? child.RangeWithHighestEnd : keyRange;
    }
}
