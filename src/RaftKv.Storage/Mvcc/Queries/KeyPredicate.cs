namespace RaftKv.Storage.Mvcc;

/// <summary>Tests a key during a scan. It must not use the transaction.</summary>
/// <param name="metadata">The key's revisions, version and lease.</param>
/// <param name="value">Its value, which is valid only during the call. Empty unless the scan reads values.</param>
internal delegate bool KeyPredicate(in KeyMetadata metadata, ReadOnlySpan<byte> value);
