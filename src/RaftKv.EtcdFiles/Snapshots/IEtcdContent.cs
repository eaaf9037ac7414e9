using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Snapshots;

/// <summary>The content of an etcd database to write. It is read twice, and must be identical both times.</summary>
internal interface IEtcdContent
{
    /// <summary>The entries of the <c>meta</c> bucket, such as the compacted revision.</summary>
    IReadOnlyDictionary<string, byte[]> Meta { get; }

    /// <summary>Adds the entries of a bucket, in key order.</summary>
    /// <param name="bucket">One of <see cref="EtcdDatabase.Buckets"/>, except <see cref="EtcdDatabase.Meta"/> and the member buckets.</param>
    /// <param name="writer">The writer that receives the entries.</param>
    void Write(string bucket, BoltWriter writer);
}
