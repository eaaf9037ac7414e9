using System.ComponentModel;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>What the beginning of a database says of the rest: it is known once all of it was gone through.</summary>
/// <param name="Root">The page that leads to the buckets.</param>
/// <param name="Pages">How many pages there are.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct BoltLayout(long Root, long Pages)
{
    /// <summary>Bytes of the database.</summary>
    public long Length => Pages * BoltWriter.PageBytes;
}
