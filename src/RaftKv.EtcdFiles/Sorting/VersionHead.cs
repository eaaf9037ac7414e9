namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A version's sort key, and the location of its record. Temporary files store this struct in its in-memory layout.</summary>
/// <param name="Revision">The version's revision.</param>
/// <param name="Order">The version's position within its revision.</param>
/// <param name="IsDeletion">Whether it is a deletion.</param>
/// <param name="Start">The record's offset in the run's buffer.</param>
/// <param name="Length">The record's length.</param>
internal readonly record struct VersionHead(long Revision, int Order, bool IsDeletion, int Start, int Length) : IComparable<VersionHead>
{
    public int CompareTo(VersionHead other) => Revision != other.Revision ? Revision.CompareTo(other.Revision) : Order.CompareTo(other.Order);
}
