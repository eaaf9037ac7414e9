namespace RaftKv.Node.Start;

/// <summary>Where a member keeps its log, if not in the folder <c>wal</c> of its directory.</summary>
/// <param name="Path">The directory in which the log was last used.</param>
/// <param name="CustomStoreLogIdentity">The identity of a log in a custom log store, or null for the built-in log.</param>
internal sealed record LogLocation(string Path, long? CustomStoreLogIdentity = null);
