using System.Globalization;

namespace RaftKv.Raft;

/// <summary>The ID of a member. An ID is never reused for another member.</summary>
/// <param name="Value">1 or more. 0 means no member.</param>
public readonly record struct NodeId(long Value) : IComparable<NodeId>
{
    /// <summary>No member, as in "no vote cast" or "no leader known".</summary>
    public static NodeId None => default;

    /// <summary>Orders by number.</summary>
    public int CompareTo(NodeId other) => Value.CompareTo(other.Value);

    /// <summary>Returns the number as text.</summary>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Whether the left ID is less than the right ID.</summary>
    public static bool operator <(NodeId left, NodeId right) => left.Value < right.Value;

    /// <summary>Whether the left ID is greater than the right ID.</summary>
    public static bool operator >(NodeId left, NodeId right) => left.Value > right.Value;

    /// <summary>Whether the left ID is less than or equal to the right ID.</summary>
    public static bool operator <=(NodeId left, NodeId right) => left.Value <= right.Value;

    /// <summary>Whether the left ID is greater than or equal to the right ID.</summary>
    public static bool operator >=(NodeId left, NodeId right) => left.Value >= right.Value;
}
