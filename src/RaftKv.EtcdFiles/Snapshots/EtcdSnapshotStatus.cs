namespace RaftKv.EtcdFiles.Snapshots;

/// <summary>The summary of a snapshot, as etcd's tools report it.</summary>
/// <param name="Hash">The CRC-32C of all bucket names, keys and values.</param>
/// <param name="Revision">The newest revision.</param>
/// <param name="TotalKeys">The number of entries in all buckets.</param>
/// <param name="TotalBytes">The size of the database, in bytes.</param>
public sealed record EtcdSnapshotStatus(uint Hash, long Revision, long TotalKeys, long TotalBytes);
