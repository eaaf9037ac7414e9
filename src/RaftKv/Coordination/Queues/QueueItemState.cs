namespace RaftKv.Coordination;

/// <summary>The state of a queue item.</summary>
public enum QueueItemState
{
    /// <summary>A consumer holds the item.</summary>
    Running = 0,

    /// <summary>The item waits for its due time, or for a retry.</summary>
    Delayed = 1,

    /// <summary>The item is a dead letter.</summary>
    Dead = 2,

    /// <summary>A consumer can take the item. Only the calls for a group report this state.</summary>
    Ready = 3,

    /// <summary>The item waits behind the first item of its group. Only the calls for a group report this state.</summary>
    Waiting = 4,
}
