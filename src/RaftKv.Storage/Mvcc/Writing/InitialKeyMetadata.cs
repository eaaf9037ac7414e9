namespace RaftKv.Storage.Mvcc;

/// <summary>
/// The metadata for a put to a missing key. The default creates a new key. A version imported from another store may have had predecessors that were
/// compacted.
/// </summary>
/// <param name="CreateRevision">The revision that created the key; 0 for the put's own.</param>
/// <param name="PriorVersionCount">The number of earlier versions since the key was created.</param>
internal readonly record struct InitialKeyMetadata(long CreateRevision, long PriorVersionCount);
