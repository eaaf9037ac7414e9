namespace RaftKv.Node.Limits;

/// <summary>One part of the memory budget.</summary>
/// <param name="Name">The part's name in metrics.</param>
/// <param name="BytesMax">The limit in bytes.</param>
/// <param name="Used">The bytes in use.</param>
internal readonly record struct MemoryPart(string Name, long BytesMax, long Used);
