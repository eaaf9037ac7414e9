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

    /// <summary>
    /// Whether the last review found the member ready and with nothing in progress, and it has only replicated and served requests since. No fact of
    /// the serving policy has then changed. Whatever may change one clears this, and the next tick reviews the member again.
    /// </summary>
    public bool IsSteady { get; set; }
}
