using System.Globalization;

namespace RaftKv.Raft;

/// <summary>The index of an entry in the replicated log (Raft 5.3). The first entry has index 1.</summary>
/// <param name="Value">The index, from 1. The last index of an empty log is 0. The codec rejects negative values.</param>
public readonly record struct LogIndex(long Value) : IComparable<LogIndex>
{
    /// <summary>The index before the first entry.</summary>
    public static LogIndex Zero => default;

    /// <summary>The next index.</summary>
    public LogIndex Next => new(Value + 1);

    /// <summary>The previous index.</summary>
    public LogIndex Previous => new(Value - 1);

    /// <summary>The smaller of two.</summary>
    public static LogIndex Min(LogIndex left, LogIndex right) => left < right ? left : right;

    /// <summary>The larger of two.</summary>
    public static LogIndex Max(LogIndex left, LogIndex right) => left > right ? left : right;

    /// <summary>Orders by number.</summary>
    public int CompareTo(LogIndex other) => Value.CompareTo(other.Value);

    /// <summary>Returns the number as text.</summary>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Whether the left index is less than the right index.</summary>
    public static bool operator <(LogIndex left, LogIndex right) => left.Value < right.Value;

    /// <summary>Whether the left index is greater than the right index.</summary>
    public static bool operator >(LogIndex left, LogIndex right) => left.Value > right.Value;

    /// <summary>Whether the left index is less than or equal to the right index.</summary>
    public static bool operator <=(LogIndex left, LogIndex right) => left.Value <= right.Value;

    /// <summary>Whether the left index is greater than or equal to the right index.</summary>
    public static bool operator >=(LogIndex left, LogIndex right) => left.Value >= right.Value;
}
