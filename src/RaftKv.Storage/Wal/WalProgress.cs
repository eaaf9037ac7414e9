namespace RaftKv.Storage.Wal;

/// <summary>The progress of verifying a log.</summary>
/// <param name="File">The segment that is read next.</param>
/// <param name="SegmentsDone">Segments read.</param>
/// <param name="Segments">The total number of segments.</param>
internal readonly record struct WalProgress(string File, int SegmentsDone, int Segments);
