using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>An event for the driver to handle. The set of input types is closed, and nothing else reaches the driver.</summary>
internal abstract class NodeInput
{
    private protected NodeInput()
    {
    }
}

/// <summary>One tick of Raft's logical clock has passed.</summary>
internal sealed class TickInput : NodeInput
{
    private TickInput()
    {
    }

    /// <summary>The shared instance.</summary>
    public static TickInput Instance { get; } = new();
}

/// <summary>Messages arrived from another member.</summary>
/// <param name="messages">In the order they arrived.</param>
internal sealed class MessagesInput(IReadOnlyList<Message> messages) : NodeInput
{
    /// <summary>The messages, in the order they arrived.</summary>
    public IReadOnlyList<Message> Messages { get; } = messages;

    /// <summary>Whether they arrived on the urgent connection. Their originals arrive on the main one, earlier or later.</summary>
    internal bool AreUrgentCopies { get; init; }
}

/// <summary>All work passed to <see cref="ILogSink.Persist"/> up to a Ready number is durable.</summary>
/// <param name="readyNumber">The largest <see cref="Ready.Number"/> that is durable together with all earlier ones.</param>
internal sealed class PersistedInput(long readyNumber) : NodeInput
{
    /// <summary>The largest <see cref="Ready.Number"/> that is durable together with all earlier ones.</summary>
    public long ReadyNumber { get; } = readyNumber;
}

/// <summary>The response to <see cref="ILogSink.Read"/>.</summary>
/// <param name="range">The requested range.</param>
/// <param name="entries">A prefix of the range. It has at least one entry, unless the log was truncated in the meantime.</param>
internal sealed class LogReadInput(LogRange range, ReadOnlyMemory<Entry> entries) : NodeInput
{
    /// <summary>The requested range.</summary>
    public LogRange Range { get; } = range;

    /// <summary>The requested entries, or a prefix of them if the range is large.</summary>
    public ReadOnlyMemory<Entry> Entries { get; } = entries;
}

/// <summary>The response to <see cref="ILogSink.Release"/>. The log now begins after the given position.</summary>
/// <param name="newBase">The last entry that is no longer kept.</param>
internal sealed class ReleasedInput(LogPosition newBase) : NodeInput
{
    /// <summary>The last entry that is no longer kept.</summary>
    public LogPosition Base { get; } = newBase;
}

/// <summary>The response to <see cref="IApplySink.Apply"/>. The state machine has applied everything up to a position.</summary>
/// <param name="through">The last entry applied, of whatever kind.</param>
/// <param name="results">The results of this node's own proposals among the applied entries.</param>
internal sealed class AppliedInput(LogPosition through, IReadOnlyList<ProposalAnswer> results) : NodeInput
{
    /// <summary>The last entry applied, of whatever kind.</summary>
    public LogPosition Through { get; } = through;

    /// <summary>The results of this node's own proposals among the applied entries.</summary>
    public IReadOnlyList<ProposalAnswer> Results { get; } = results;
}

/// <summary>The machine has finished a checkpoint.</summary>
/// <param name="durable">The last command it includes.</param>
internal sealed class CheckpointedInput(LogPosition durable) : NodeInput
{
    /// <summary>The last command the checkpoint includes.</summary>
    public LogPosition Durable { get; } = durable;
}

/// <summary>Another member has reported how far it has durably applied the log.</summary>
/// <param name="peer">The member.</param>
/// <param name="applied">The index up to which entries are committed, durable and applied on that member.</param>
internal sealed class PeerAppliedInput(NodeId peer, LogIndex applied) : NodeInput
{
    /// <summary>The member.</summary>
    public NodeId Peer { get; } = peer;

    /// <summary>The index up to which entries are committed, durable and applied on that member.</summary>
    public LogIndex Applied { get; } = applied;
}

/// <summary>Messages to another member were dropped, because it is unreachable or its send queue is full.</summary>
/// <param name="peer">The member.</param>
internal sealed class PeerUnreachableInput(NodeId peer) : NodeInput
{
    /// <summary>The member.</summary>
    public NodeId Peer { get; } = peer;
}

/// <summary>Another member's connection has closed, and a new one was refused: its process is probably gone.</summary>
/// <param name="peer">The member.</param>
internal sealed class PeerGoneInput(NodeId peer) : NodeInput
{
    /// <summary>The member.</summary>
    public NodeId Peer { get; } = peer;
}

/// <summary>A worker has hit an error that is fatal to the node.</summary>
/// <param name="reason">The error.</param>
internal sealed class FaultInput(RaftKvException reason) : NodeInput
{
    /// <summary>The error.</summary>
    public RaftKvException Reason { get; } = reason;
}
