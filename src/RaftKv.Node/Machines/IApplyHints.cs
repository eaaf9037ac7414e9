namespace RaftKv.Node;

/// <summary>
/// Lets the node save thread switches for the key-value state machine. Both methods are called on the node's loop, so they must not block.
/// </summary>
internal interface IApplyHints
{
    /// <summary>Whether the state is being watched, or was read since the last call. If not, a follower applies in larger batches.</summary>
    bool TakeObserved();

    /// <summary>
    /// Whether applying a command now would take only microseconds. It may then be applied on the thread that receives another member's messages.
    /// Called only between two batches.
    /// </summary>
    bool IsQuick(ReadOnlyMemory<byte> command);
}
