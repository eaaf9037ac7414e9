namespace RaftKv;

/// <summary>How a member divides its memory budget (<see cref="StoreOptionsBase.MemoryBudgetBytes"/>). All sizes are in bytes.</summary>
public sealed class StoreMemory
{
    internal StoreMemory()
    {
    }

    /// <summary>The total budget.</summary>
    public long BudgetBytes { get; internal init; }

    /// <summary>The size of the page cache.</summary>
    public long CacheBytes { get; internal init; }

    /// <summary>The size of the cache of recent changes. Watches that are catching up can use the same amount again.</summary>
    public long WatchCacheBytes { get; internal init; }

    /// <summary>For proposals, messages between members and log entries.</summary>
    public long NodeBytes { get; internal init; }

    /// <summary>For large requests that are being received or are queued.</summary>
    public long RequestBytes { get; internal init; }

    /// <summary>For large responses and watch events that are being sent to clients.</summary>
    public long AnswerBytes { get; internal init; }
}
