namespace RaftKv.Storage.Mvcc;

/// <summary>Receives a version. Its bytes are valid only during the call.</summary>
/// <param name="version">The version.</param>
public delegate void VersionVisitor(in StoredVersion version);
