namespace RaftKv.Storage.Mvcc;

/// <summary>The indexes of the MVCC store's values among the meta page's fields.</summary>
internal static class MvccMetaFieldIndex
{
    /// <summary>The newest revision minus 1, so that a new file has revision 1.</summary>
    public const int RevisionMinusOne = 0;

    public const int CompactedRevision = 1;

    /// <summary>The revision up to which compacted versions have been physically removed.</summary>
    public const int PhysicallyCompactedRevision = 2;

    public const int AppliedTerm = 4;
    public const int AppliedIndex = 5;

    /// <summary>
    /// The target revision of the running sweep. No sweep is running unless this exceeds <see cref="PhysicallyCompactedRevision"/>.
    /// </summary>
    public const int SweepTargetRevision = 7;

    /// <summary>The revision that the sweep has reached. The sweep of format 2 runs from newer to older revisions.</summary>
    public const int SweepCursorRevision = 8;

    /// <summary>The order that the sweep has reached within that revision.</summary>
    public const int SweepCursorSubRevision = 9;

    /// <summary>How many changes carry a version that they replaced.</summary>
    public const int EmbeddedVersionCount = 10;

    /// <summary>The generation that receives new buffered versions; see <see cref="BufferedVersionWriter"/>.</summary>
    public const int BufferGeneration = 11;

    /// <summary>The file holds no bytes of what was deleted or overwritten before this revision.</summary>
    public const int ErasedRevision = 13;
}
