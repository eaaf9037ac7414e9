namespace RaftKv.Node;

/// <summary>A state machine whose snapshots have a better encoding once all members can read it.</summary>
internal interface IFormatAwareSnapshots : ISnapshotMachine
{
    /// <summary>Opens a snapshot that every member can read while a machine format is active.</summary>
    IMachineSnapshot OpenSnapshot(int activeFormat);
}
