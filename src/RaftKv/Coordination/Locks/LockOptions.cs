namespace RaftKv.Coordination;

/// <summary>Options for acquiring a lock.</summary>
public sealed class LockOptions : WaitOptions
{
    internal static new LockOptions Default { get; } = new();

    /// <summary>Whether to acquire the lock in shared (reader) mode. An exclusive request waits for all shared holders.</summary>
    /// <value>Default false. etcd clients treat a shared lock as exclusive, which is safe.</value>
    public bool Shared { get; init; }
}
