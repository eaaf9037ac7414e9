namespace RaftKv.Coordination;

/// <summary>This instance's ownership of one partition. It is released automatically when its method has ended.</summary>
/// <remarks>
/// <see cref="Hold.Lost"/> is also canceled when the partition should move to another instance. Until the method has ended,
/// <see cref="Hold.TransactAsync"/> can then still store a last checkpoint.
/// </remarks>
public sealed class PartitionOwnership : Hold
{
    internal PartitionOwnership(WaitQueueEntry entry, string name, int index, int count)
        : base(entry) => (Name, Index, Count) = (name, index, count);

    /// <summary>The name of the partitions.</summary>
    public string Name { get; }

    /// <summary>The partition's number, from 0 to <see cref="Count"/> - 1.</summary>
    public int Index { get; }

    /// <summary>The number of partitions.</summary>
    public int Count { get; }

    /// <summary>Whether a key belongs to this partition, according to <see cref="Partitions.IndexOf(string, int)"/>.</summary>
    public bool Contains(string key) => Partitions.IndexOf(key, Count) == Index;
}
