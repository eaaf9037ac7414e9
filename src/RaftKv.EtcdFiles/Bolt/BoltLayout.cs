namespace RaftKv.EtcdFiles.Bolt;

/// <summary>The values for a database's meta pages. They are known only after a pass over the whole content.</summary>
/// <param name="Root">The root page of the tree of buckets.</param>
/// <param name="Pages">The total number of pages.</param>
internal readonly record struct BoltLayout(long Root, long Pages)
{
    /// <summary>The size of the database, in bytes.</summary>
    public long Length => Pages * BoltWriter.PageBytes;
}
