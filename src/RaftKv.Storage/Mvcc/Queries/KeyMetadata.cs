namespace RaftKv.Storage.Mvcc;

/// <summary>The numbers of a key's newest version. All are 0 if the key does not exist.</summary>
internal readonly record struct KeyMetadata(long CreateRevision, long ModRevision, long Version, long LeaseId);
