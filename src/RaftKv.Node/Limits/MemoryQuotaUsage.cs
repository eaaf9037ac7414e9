namespace RaftKv.Node.Limits;

/// <summary>One part of the memory budget.</summary>
/// <param name="Name">The part's name in metrics.</param>
/// <param name="BytesMax">The limit in bytes.</param>
/// <param name="UsedBytes">The bytes in use.</param>
internal readonly record struct MemoryQuotaUsage(string Name, long BytesMax, long UsedBytes);
