namespace RaftKv.Coordination;

/// <summary>Options for taking an item from a queue.</summary>
public sealed class TakeOptions : WaitOptions
{
    /// <summary>The number of attempts after which an item that was not completed becomes a dead letter.</summary>
    /// <value>Default null, for no limit; otherwise at least 1. Pass the same value in all consumers of a queue.</value>
    public int? AttemptsMax { get; init; }

    /// <summary>Whether a group continues with its next item when an item becomes a dead letter.</summary>
    /// <value>
    /// Default false: the group waits until the dead letter is requeued or deleted. If true, a requeued item runs after later items of its group.
    /// Pass the same value in all consumers of a queue.
    /// </value>
    public bool ContinuesGroupAfterDeadLetter { get; init; }
}
