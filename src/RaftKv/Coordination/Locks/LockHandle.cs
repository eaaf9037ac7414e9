namespace RaftKv.Coordination;

/// <summary>An acquired lock. Dispose the handle to release the lock.</summary>
public sealed class LockHandle : Hold
{
    internal LockHandle(WaitQueueEntry entry, string name, bool isShared)
        : base(entry) => (Name, IsShared) = (name, isShared);

    /// <summary>The lock's name.</summary>
    public string Name { get; }

    /// <summary>Whether the lock was acquired in shared mode.</summary>
    public bool IsShared { get; }
}
