namespace RaftKv.Node;

/// <summary>
/// A machine that keeps its state on a disk and goes on when that is full. While it is short of room its member takes only commands that make
/// some; what was committed before is applied from room that the machine has kept, or waits until there is some.
/// </summary>
/// <remarks>
/// An <see cref="IStateMachine.Apply"/> that throws <see cref="Storage.StorageFullException"/> has changed nothing: it is called again with the same
/// commands until there is room. From other machines that exception is a fault like any other.
/// </remarks>
public interface ISpaceAwareMachine : IStateMachine
{
    /// <summary>
    /// Keeps room for commands that are under way. Called between two batches: after each while there is room, and now and then while there is not.
    /// </summary>
    /// <returns>Whether there is room for more.</returns>
    bool KeepHeadroom();

    /// <summary>
    /// Tries to give space back to the disk. Called between two batches every half second while room is short, for the machine or for the log; a
    /// checkpoint follows.
    /// </summary>
    void MakeRoom();

    /// <summary>Whether a command makes room, or takes next to none, as deletions do. May be called from any thread.</summary>
    bool MakesRoom(ReadOnlyMemory<byte> command);
}
