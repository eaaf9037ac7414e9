using System.ComponentModel;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Snapshots;

/// <summary>What a database of etcd is to hold. It is gone through twice, and is the same both times.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public abstract class EtcdContent
{
    /// <summary>What it notes about itself, such as how far its history is compacted.</summary>
    public abstract IReadOnlyDictionary<string, byte[]> Meta { get; }

    /// <summary>Adds the entries of a bucket, in the order of their keys.</summary>
    /// <param name="bucket">One of <see cref="EtcdDatabase.Buckets"/>, but for <see cref="EtcdDatabase.Meta"/> and those of the members.</param>
    /// <param name="writer">Takes them.</param>
    public abstract void Write(string bucket, BoltWriter writer);
}
