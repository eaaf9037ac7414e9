namespace RaftKv.Node;

/// <summary>Receives a state machine's results for one batch of commands.</summary>
public interface ICommandResults
{
    /// <summary>Marks the start of a command. This is optional: if the state machine throws, the error then includes the exact entry.</summary>
    /// <param name="index">The command's index in the batch, or the number of commands for work that concerns the whole batch.</param>
    void Begin(int index)
    {
        // Optional: used only for error messages.
    }

    /// <summary>
    /// Whether a caller on this node waits for a command's result. The state machine may skip building a result that nobody reads. Nothing else may
    /// depend on this, because it differs between members.
    /// </summary>
    /// <param name="index">The command's index in the batch.</param>
    bool IsAwaited(int index);

    /// <summary>Sets the result of one command. The default result is empty.</summary>
    /// <param name="index">The command's index in the batch.</param>
    /// <param name="result">The result. It is not copied, so do not change the bytes afterwards.</param>
    void Set(int index, ReadOnlyMemory<byte> result);
}
