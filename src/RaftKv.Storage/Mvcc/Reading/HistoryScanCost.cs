namespace RaftKv.Storage.Mvcc;

/// <summary>The work for the part of a slice that lies in the history. It does not depend on which pages were cached.</summary>
/// <param name="Lookups">The number of versions that were looked up. Each lookup reads about one leaf, at a random place.</param>
/// <param name="Revisions">The number of revisions that the slice covered.</param>
internal readonly record struct HistoryScanCost(long Lookups, long Revisions);
