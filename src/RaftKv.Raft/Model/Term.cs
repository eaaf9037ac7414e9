using System.Globalization;

namespace RaftKv.Raft;

/// <summary>A Raft election term (Raft 5.1). At most one leader is elected in each term.</summary>
/// <param name="Value">The term number, from 0. The codec rejects negative values.</param>
public readonly record struct Term(long Value) : IComparable<Term>
{
    /// <summary>The term before the first election.</summary>
    public static Term Zero => default;

    /// <summary>The next term, which a campaign starts.</summary>
    public Term Next => new(Value + 1);

    /// <summary>Orders by number.</summary>
    public int CompareTo(Term other) => Value.CompareTo(other.Value);

    /// <summary>Returns the number as text.</summary>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Whether the left term is less than the right term.</summary>
    public static bool operator <(Term left, Term right) => left.Value < right.Value;

    /// <summary>Whether the left term is greater than the right term.</summary>
    public static bool operator >(Term left, Term right) => left.Value > right.Value;

    /// <summary>Whether the left term is less than or equal to the right term.</summary>
    public static bool operator <=(Term left, Term right) => left.Value <= right.Value;

    /// <summary>Whether the left term is greater than or equal to the right term.</summary>
    public static bool operator >=(Term left, Term right) => left.Value >= right.Value;
}
