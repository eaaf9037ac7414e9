using RaftKv.Node.Persistence;

namespace RaftKv.Node.Workers;

/// <summary>Passes the requests of <see cref="SharedLogCompactor"/> to a running group, so that it needs less of the log. Thread-safe.</summary>
internal sealed class GroupLogShare(EntryStore entryStore, StateMachineRunner machineRunner)
{
    private volatile bool _isReleaseRequested;

    /// <inheritdoc cref="RaftGroupLog.WalGroupId"/>
    /// <remarks>Read on the log's thread.</remarks>
    public long WalGroupId => entryStore.WalGroupId;

    /// <inheritdoc cref="StateMachineRunner.WritesCheckpoints"/>
    public bool WritesCheckpoints => machineRunner.WritesCheckpoints;

    /// <summary>Asks the driver to release the entries that no member needs, however few. The request stays until there is such an entry.</summary>
    public void RequestRelease() => _isReleaseRequested = true;

    /// <inheritdoc cref="Driver.IDriverHost.TakeReleaseRequest"/>
    public bool TakeReleaseRequest() => _isReleaseRequested && Interlocked.Exchange(ref _isReleaseRequested, false);

    /// <inheritdoc cref="ApplyQueue.HasOutgrownCheckpoint"/>
    public bool HasOutgrownCheckpoint(long assumedCheckpointBytes) => machineRunner.HasOutgrownCheckpoint(assumedCheckpointBytes);

    /// <summary>Requests a checkpoint that is not due, if the state machine is known to write checkpoints.</summary>
    public void RequestCheckpoint()
    {
        if (WritesCheckpoints)
            machineRunner.RequestCheckpoint();
    }
}
