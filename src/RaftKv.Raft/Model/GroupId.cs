using System.Globalization;

namespace RaftKv.Raft;

/// <summary>The ID of a Raft group. One process can run many groups.</summary>
/// <param name="Value">0 or more. A process with a single group uses 0.</param>
public readonly record struct GroupId(long Value) : IComparable<GroupId>
{
    /// <summary>Orders by number.</summary>
    public int CompareTo(GroupId other) => Value.CompareTo(other.Value);

    /// <summary>Returns the number as text.</summary>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Whether the left ID is less than the right ID.</summary>
    public static bool operator <(GroupId left, GroupId right) => left.Value < right.Value;

    /// <summary>Whether the left ID is greater than the right ID.</summary>
    public static bool operator >(GroupId left, GroupId right) => left.Value > right.Value;

    /// <summary>Whether the left ID is less than or equal to the right ID.</summary>
    public static bool operator <=(GroupId left, GroupId right) => left.Value <= right.Value;

    /// <summary>Whether the left ID is greater than or equal to the right ID.</summary>
    public static bool operator >=(GroupId left, GroupId right) => left.Value >= right.Value;
}
