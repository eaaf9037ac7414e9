using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>An event of a snapshot fetch from another member.</summary>
/// <param name="fetch">The number given to <see cref="IApplySink.Receive"/>.</param>
internal abstract class StateInput(long fetch) : NodeInput
{
    /// <summary>The number given to <see cref="IApplySink.Receive"/>.</summary>
    public long Fetch { get; } = fetch;
}

/// <summary>More of the snapshot has arrived.</summary>
/// <param name="fetch">The number given to <see cref="IApplySink.Receive"/>.</param>
/// <param name="bytes">Bytes so far.</param>
internal sealed class StateProgressedInput(long fetch, long bytes) : StateInput(fetch)
{
    /// <summary>Bytes so far.</summary>
    public long Bytes { get; } = bytes;

    /// <summary>The last entry that the snapshot includes.</summary>
    internal LogIndex LastIncludedIndex { get; init; }
}

/// <summary>The snapshot is complete, durable and verified.</summary>
/// <param name="fetch">The number given to <see cref="IApplySink.Receive"/>.</param>
/// <param name="description">The snapshot's metadata.</param>
internal sealed class StateFetchedInput(long fetch, SnapshotDescription description) : StateInput(fetch)
{
    /// <summary>The snapshot's metadata.</summary>
    public SnapshotDescription Description { get; } = description;
}

/// <summary>The snapshot fetch has failed.</summary>
/// <param name="fetch">The number given to <see cref="IApplySink.Receive"/>.</param>
/// <param name="reason">A description of the failure.</param>
internal sealed class StateFailedInput(long fetch, string reason) : StateInput(fetch)
{
    /// <summary>A description of the failure.</summary>
    public string Reason { get; } = reason;
}

/// <summary>The response to <see cref="ILogSink.BeginInstall"/>.</summary>
internal sealed class InstallBegunInput : NodeInput;

/// <summary>The response to <see cref="IApplySink.Install"/>.</summary>
/// <param name="durable">The last command that is now durable in the state machine.</param>
internal sealed class MachineInstalledInput(LogPosition durable) : NodeInput
{
    /// <summary>The last command that is now durable in the state machine.</summary>
    public LogPosition Durable { get; } = durable;

    /// <summary>The last command that the state machine now reports as applied. Null if no state was installed, as on a witness.</summary>
    internal LogPosition? Applied { get; init; }
}

/// <summary>The response to <see cref="ILogSink.EndInstall"/>.</summary>
internal sealed class InstallEndedInput : NodeInput;

/// <summary>
/// A snapshot was opened for another member. The log after its position is retained until some time after <see cref="StateClosedInput"/>, so that the
/// receiver can catch up from it.
/// </summary>
/// <param name="position">The last command that the snapshot includes.</param>
internal abstract class StateOpenedInput(LogPosition position) : NodeInput
{
    /// <summary>The last command that the snapshot includes.</summary>
    public LogPosition Position { get; } = position;

    /// <summary>Whether the snapshot is known to be still open. This distinguishes transfers of snapshots with the same position.</summary>
    internal virtual bool IsOpen => false;

    /// <summary>How many bytes of the snapshot have been read for the receiver.</summary>
    internal virtual long BytesSent => 0;

    /// <summary>Called on the driver's thread when the log after the snapshot is no longer retained. The transfer must then fail.</summary>
    internal virtual void Cancel(string reason)
    {
    }

    /// <summary>Called once, on the driver's thread, if the snapshot may be sent. Receives the configuration at the snapshot's position.</summary>
    protected internal abstract void Admit(Configuration configuration);

    /// <summary>
    /// Called once, on the driver's thread, if the entries that follow the snapshot are already released, so that the receiver could not catch up.
    /// </summary>
    protected internal abstract void Refuse();
}

/// <summary>A snapshot that was opened for another member has been closed.</summary>
/// <param name="position">The last command that the snapshot includes.</param>
internal sealed class StateClosedInput(LogPosition position) : NodeInput
{
    /// <summary>The last command that the snapshot includes.</summary>
    public LogPosition Position { get; } = position;
}
