namespace RaftKv.Raft;

/// <summary>An inclusive range of log entries to read.</summary>
/// <param name="First">The first entry wanted.</param>
/// <param name="Last">The last entry wanted; not before <paramref name="First"/>.</param>
/// <param name="BytesMax">The most bytes to read. The first entry is read even if it is larger.</param>
public readonly record struct LogRange(LogIndex First, LogIndex Last, long BytesMax = long.MaxValue);
