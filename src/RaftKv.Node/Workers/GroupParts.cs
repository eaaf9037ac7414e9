using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>The parts of a running group that outlast its drivers.</summary>
internal sealed record GroupParts(
    GroupId Id, RaftNodeOptions Options, HostRuntime Host, EntryStore EntryStore, StateMachineRunner MachineRunner, GroupLogSink LogSink,
    NodeStatusPublisher Publisher, GroupDiskSpace DiskSpace, GroupLogShare LogShare, LogEraser LogEraser, WitnessDataEraser WitnessEraser)
{
    /// <summary>The state machine, if it is the key-value store's.</summary>
    public required IStoreStateMachine? Store { get; init; }

    /// <inheritdoc cref="Driver.NodeDriverOptions.SharesHost"/>
    public required bool SharesHost { get; init; }
}
