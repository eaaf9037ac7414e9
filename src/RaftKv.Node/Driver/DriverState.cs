using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>The member's state as of the last dispatched work, shared by the parts of the driver.</summary>
internal sealed class DriverState(RaftStatus initialStatus)
{
    /// <summary>Ticks since the start.</summary>
    public long CurrentTick { get; set; }

    /// <summary>The known leader, if any.</summary>
    public NodeId Leader { get; set; } = initialStatus.Leader;

    public Role Role { get; set; }

    /// <summary>The last entry that the state machine has applied.</summary>
    public LogIndex AppliedIndex { get; set; } = initialStatus.Applied;

    /// <summary>Whether the group is quiesced (<see cref="RaftStatus.IsQuiesced"/>).</summary>
    public bool IsQuiesced { get; set; }
}
