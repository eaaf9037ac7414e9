namespace RaftKv.Node;

/// <summary>
/// An on-disk state machine that survives a full disk. While space is low, its member accepts only commands that free space. Commands that are
/// already committed use reserved space, or wait for space.
/// </summary>
/// <remarks>
/// If <see cref="IStateMachine.Apply"/> throws <see cref="Storage.StorageFullException"/>, it must have changed nothing. It is called again with the
/// same commands until there is space. From any other state machine, that exception faults the group.
/// </remarks>
public interface ISpaceAwareMachine : IStateMachine
{
    /// <summary>
    /// Reserves space for the commands in flight. Called after each batch while there is space, and periodically while there is not.
    /// </summary>
    /// <returns>Whether there is space for more commands.</returns>
    bool KeepHeadroom();

    /// <summary>
    /// Tries to return space to the file system. Called between batches, every half second while the state machine or the log is low on space. A
    /// checkpoint follows.
    /// </summary>
    void MakeRoom();

    /// <summary>Whether a command frees space or needs almost none, as deletions do. May be called from any thread.</summary>
    bool MakesRoom(ReadOnlyMemory<byte> command);
}
