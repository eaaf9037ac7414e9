namespace RaftKv.Storage.Mvcc;

/// <summary>Changes of whole revisions, in order.</summary>
public sealed class ChangeBatch
{
    internal ChangeBatch(RevisionStatus status, IReadOnlyList<StoreChange> changes, long nextRevision, long compactedRevision)
    {
        Status = status;
        Changes = changes;
        NextRevision = nextRevision;
        CompactedRevision = compactedRevision;
    }

    /// <summary>
    /// <see cref="RevisionStatus.Compacted"/> if the first revision was compacted. A future revision is not an error, and returns no changes.
    /// </summary>
    public RevisionStatus Status { get; }

    /// <summary>The changes, by revision and by their order inside it.</summary>
    public IReadOnlyList<StoreChange> Changes { get; }

    /// <summary>The revision to continue from. After the last change, it is the store's revision plus one.</summary>
    public long NextRevision { get; }

    /// <summary>Whether the batch ends because <see cref="NextRevision"/> exceeds <see cref="ChangeQuery.RevisionBytesMax"/>.</summary>
    public bool IsNextTooLarge { get; internal init; }

    /// <summary>The compacted revision of the store as read; 0 when never compacted.</summary>
    public long CompactedRevision { get; }
}
