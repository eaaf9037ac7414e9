namespace RaftKv.Etcd.Elections;

/// <summary>A contender for a lock or an election.</summary>
/// <param name="LockName">The name of the lock or election.</param>
/// <param name="Key">The contender's key.</param>
/// <param name="LeaseId">The lease that the key is attached to.</param>
/// <param name="CreateRevision">The key's create revision, which determines the order of the contenders.</param>
/// <param name="RevisionAfterEnqueue">The store's revision after this call entered the contender.</param>
/// <param name="ExistingPair">The existing key, if the contender had already entered.</param>
internal sealed record LockContender(
    ReadOnlyMemory<byte> LockName, ReadOnlyMemory<byte> Key, long LeaseId, long CreateRevision, long RevisionAfterEnqueue, KeyValue? ExistingPair);
