namespace RaftKv.Coordination;

/// <summary>An acquired slot of a semaphore. Dispose the handle to release the slot.</summary>
public sealed class SemaphoreHandle : Hold
{
    internal SemaphoreHandle(WaitEntry place, string name)
        : base(place) => Name = name;

    /// <summary>The semaphore's name.</summary>
    public string Name { get; }
}
