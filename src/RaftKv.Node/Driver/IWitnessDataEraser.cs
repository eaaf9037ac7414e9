using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>Erases the commands and the state that a witness received before its role was committed. Called on the loop; no call blocks.</summary>
internal interface IWitnessDataEraser
{
    /// <summary>Whether an erasure is in progress. It needs ticks.</summary>
    bool IsErasing { get; }

    /// <summary>Whether the state is being deleted, so that no snapshot may be fetched.</summary>
    bool IsDiscardingState { get; }

    /// <summary>Called before a command with its payload, or a snapshot, is stored.</summary>
    void BeforeStoringData();

    /// <summary>Starts or continues the erasure.</summary>
    /// <param name="mayErase">Whether the member is a witness with a committed role, and is fetching no snapshot.</param>
    /// <param name="core">Reports the extent of the log.</param>
    void Tick(bool mayErase, RaftCore core);
}
