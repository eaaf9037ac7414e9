namespace RaftKv.Storage.Trees;

/// <summary>A key in a bulk load is not greater than the previous key. The key was not added, and the load can continue.</summary>
public sealed class KeyOrderException(long position)
    : ArgumentException($"Key number {position} is not greater than the previous key; a bulk load requires unique keys in ascending order.")
{
    /// <summary>The zero-based position of the key in the load.</summary>
    public long Position => position;
}
