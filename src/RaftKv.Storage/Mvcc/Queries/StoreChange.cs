namespace RaftKv.Storage.Mvcc;

/// <summary>What a change did.</summary>
public enum ChangeKind : byte
{
    /// <summary>The key got a new version.</summary>
    Put = 0,

    /// <summary>The key is gone.</summary>
    Delete = 1,
}

/// <summary>One change of one key.</summary>
public sealed class StoreChange
{
    internal StoreChange(ChangeKind kind, int order, KeyValue current, KeyValue? previous)
    {
        Kind = kind;
        Order = order;
        Current = current;
        Previous = previous;
    }

    /// <summary>What happened.</summary>
    public ChangeKind Kind { get; }

    /// <summary>The position of the change within its revision, starting at 0.</summary>
    public int Order { get; }

    /// <summary>The new version. For a deletion, it has only the key and the revision of the deletion (<see cref="KeyValue.ModRevision"/>).</summary>
    public KeyValue Current { get; }

    /// <summary>The previous version. Null if it was not requested, did not exist, or was compacted.</summary>
    public KeyValue? Previous { get; }

    /// <summary>Revision of the change.</summary>
    public long Revision => Current.ModRevision;
}
