namespace RaftKv.Coordination;

/// <summary>The reason why a queue item is not ready.</summary>
public enum QueueItemState
{
    /// <summary>A consumer holds the item.</summary>
    Running = 0,

    /// <summary>The item waits for its due time, or for a retry.</summary>
    Delayed = 1,

    /// <summary>The item is a dead letter.</summary>
    Dead = 2,
}
