namespace RaftKv.Node;

/// <summary>A slice of the state at one log position. It does not change while it is open.</summary>
public interface IMachineSlice : IDisposable
{
    /// <summary>
    /// Computes the digest, on another thread and in parallel with apply. Called at most once. A few megabytes are a good size for a slice.
    /// </summary>
    /// <exception cref="Storage.StorageCorruptException">
    /// The stored data is damaged. The member is then treated as diverged. Any other exception faults the group.
    /// </exception>
    SliceDigest Compute();
}
