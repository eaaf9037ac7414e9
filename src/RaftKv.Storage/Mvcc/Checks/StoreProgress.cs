namespace RaftKv.Storage.Mvcc;

/// <summary>The progress of a check or a salvage.</summary>
/// <param name="Done">Pages examined, or entries copied.</param>
/// <param name="Total">The total number. A damaged store may have fewer.</param>
public readonly record struct StoreProgress(long Done, long Total);
