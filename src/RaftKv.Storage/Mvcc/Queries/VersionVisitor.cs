namespace RaftKv.Storage.Mvcc;

/// <summary>Takes a version; its bytes are good until the call returns.</summary>
/// <param name="version">The version.</param>
public delegate void VersionVisitor(in StoredVersion version);
