namespace RaftKv.Node.Limits;

/// <summary>The memory that one group's core holds.</summary>
/// <param name="CachedBytes">Bytes of entries that are on disk or have been passed to the state machine.</param>
/// <param name="UnwrittenBytes">Bytes of entries that are not yet on disk.</param>
internal readonly record struct GroupMemoryUsage(long CachedBytes, long UnwrittenBytes);
