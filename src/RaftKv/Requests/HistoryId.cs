namespace RaftKv;

/// <summary>Identifies a store's history. Revisions of two histories have nothing in common, even if their numbers are equal.</summary>
/// <param name="Cluster">The cluster's identity, or 0 if it is unknown.</param>
/// <param name="Restore">The store's record of a restore.</param>
internal readonly record struct HistoryId(long Cluster, RestoreRecord Restore);
