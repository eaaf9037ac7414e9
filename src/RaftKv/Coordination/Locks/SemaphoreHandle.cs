namespace RaftKv.Coordination;

/// <summary>An acquired slot of a semaphore. Dispose the handle to release the slot.</summary>
public sealed class SemaphoreHandle : Hold
{
    internal SemaphoreHandle(WaitQueueEntry entry, string name)
        : base(entry) => Name = name;

    /// <summary>The semaphore's name.</summary>
    public string Name { get; }
}
