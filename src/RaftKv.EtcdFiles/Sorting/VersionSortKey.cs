namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A version's sort key, and the location of its record. Temporary files store this struct in its in-memory layout.</summary>
/// <param name="Revision">The version's revision.</param>
/// <param name="SubRevision">The version's position within its revision.</param>
/// <param name="IsDeletion">Whether it is a deletion.</param>
/// <param name="RecordOffset">The record's offset in the run's buffer.</param>
/// <param name="RecordLength">The record's length.</param>
internal readonly record struct VersionSortKey(long Revision, int SubRevision, bool IsDeletion, int RecordOffset, int RecordLength)
    : IComparable<VersionSortKey>
{
    public int CompareTo(VersionSortKey other) =>
        Revision != other.Revision ? Revision.CompareTo(other.Revision) : SubRevision.CompareTo(other.SubRevision);
}
