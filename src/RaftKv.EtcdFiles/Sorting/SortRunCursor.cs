namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A cursor over one sorted run of versions.</summary>
internal abstract class SortRunCursor
{
    /// <summary>The current version.</summary>
    public VersionSortKey CurrentKey { get; protected set; }

    /// <summary>Moves to the next version. Returns false at the end.</summary>
    public abstract bool MoveNext();

    /// <summary>Reads the current version's record. It is valid until the cursor moves.</summary>
    public abstract ReadOnlySpan<byte> ReadRecord();
}
