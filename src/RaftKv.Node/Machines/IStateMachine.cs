using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>
/// A deterministic state machine that applies committed commands. The node calls it from one thread at a time. The same commands in the same order
/// must produce the same state on every member. For a state that fits in memory, derive from <see cref="InMemoryStateMachine"/>.
/// </summary>
/// <remarks>
/// An in-memory state machine starts at <see cref="LogPosition.Zero"/> and is rebuilt from the log. An on-disk one reports the position of its last
/// checkpoint, and receives only later commands. Implement <see cref="ISnapshotMachine"/> to support snapshots. An exception from <see cref="Apply"/>
/// or <see cref="Checkpoint"/> faults the group, but not other groups or the process. The error includes the batch, or the exact entry if you call
/// <see cref="ICommandResults.Begin"/>.
/// </remarks>
public interface IStateMachine
{
    /// <summary>
    /// The last command that the state includes when the node starts. Commands up to it are not applied again. Read before the first
    /// <see cref="Apply"/>, and after each <see cref="IMachineReceiver.Install"/>.
    /// </summary>
    LogPosition Applied { get; }

    /// <summary>
    /// The last command that a durable checkpoint includes. The log is kept from here on, so <see cref="LogPosition.Zero"/> keeps the whole log. Read
    /// at the start, and after <see cref="Checkpoint"/> and <see cref="IMachineReceiver.Install"/>.
    /// </summary>
    LogPosition Durable { get; }

    /// <summary>Whether a checkpoint is worth its cost now. Read after every batch, so it must be cheap.</summary>
    bool CheckpointDue { get; }

    /// <summary>
    /// The size of the last checkpoint. When the log of a <see cref="NodeHost"/> is large, the host requests a checkpoint that is not due if the
    /// commands since the last one are larger than this. Read together with <see cref="Durable"/>.
    /// </summary>
    /// <value>
    /// Bytes; 0 if a checkpoint writes only what has changed. Default null, for which the host assumes a quarter of
    /// <see cref="MemberOptionsBase.LogSegmentBytes"/>.
    /// </value>
    long? LastCheckpointBytes => null;

    /// <summary>
    /// Whether <see cref="Checkpoint"/> may run in parallel with <see cref="Apply"/>. If false, a checkpoint delays all commands and their results.
    /// </summary>
    bool CheckpointsBesideApply => false;

    /// <summary>
    /// Whether any part of <see cref="Command.Payload"/> is read after <see cref="Apply"/> has returned, by the state machine or as a result. If
    /// false, the node reuses the memory of commands, which saves a leader most of its allocations per write. Read once, before the first
    /// <see cref="Apply"/>.
    /// </summary>
    bool KeepsCommands => true;

    /// <summary>Applies commands in order. The changes need not be durable, because the log has the commands.</summary>
    /// <param name="commands">At least one command, in log order. Valid until the call returns.</param>
    /// <param name="results">Receives the results. Valid until the call returns.</param>
    /// <remarks>
    /// Builds that run together must treat each command identically, so a new command needs a new <see cref="Command.Format"/>. See "Add a command
    /// in a rolling update" in docs/using/hosting-a-state-machine.md.
    /// </remarks>
    void Apply(ReadOnlySpan<Command> commands, ICommandResults results);

    /// <summary>
    /// Does housekeeping while there is nothing to apply. Return after about a millisecond, because new commands wait. <see cref="CheckpointDue"/> is
    /// read afterwards.
    /// </summary>
    /// <returns>Whether there is more to do.</returns>
    bool Idle() => false;

    /// <summary>Makes the state durable together with its log position. It must include at least what was applied when the call began.</summary>
    void Checkpoint();
}
