namespace RaftKv.Storage.Mvcc;

/// <summary>Receives one change, without its values. The key is valid only during the call.</summary>
/// <returns>Whether to continue.</returns>
public delegate bool ChangeVisitor(long revision, ChangeKind kind, ReadOnlySpan<byte> key);
