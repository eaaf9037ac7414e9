using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft;

/// <summary>A notification about a change in a member's state.</summary>
public closed class RaftEvent
{
    private protected RaftEvent()
    {
    }

    /// <summary>The member's term when it happened.</summary>
    public required Term Term { get; init; }
}

/// <summary>The member changed its role.</summary>
public sealed class RoleChanged : RaftEvent
{
    /// <summary>The previous role.</summary>
    public required Role Previous { get; init; }

    /// <summary>The new role.</summary>
    public required Role Current { get; init; }
}

/// <summary>The member learned of a new leader, or no longer has a leader.</summary>
public sealed class LeaderChanged : RaftEvent
{
    /// <summary>The leader, or <see cref="NodeId.None"/>.</summary>
    public required NodeId Leader { get; init; }
}

/// <summary>A different configuration took effect.</summary>
public sealed class ConfigurationChanged : RaftEvent
{
    /// <summary>The index of the configuration's entry.</summary>
    public required LogIndex Index { get; init; }

    /// <summary>The configuration.</summary>
    public required Configuration Configuration { get; init; }
}

/// <summary>A leadership transfer was aborted, and this member remains the leader.</summary>
public sealed class TransferAborted : RaftEvent
{
    /// <summary>The target of the transfer.</summary>
    public required NodeId Target { get; init; }
}

/// <summary>The leader's disk has completed no pending write for an election timeout, so the leader transfers leadership and steps down.</summary>
public sealed class DiskStuck : RaftEvent;

/// <summary>
/// A quorum has faster links than the leader (<see cref="RaftCore.ReportFasterLinks"/>), so the leader begins to transfer leadership. If that fails,
/// <see cref="TransferAborted"/> follows.
/// </summary>
public sealed class LinksSlow : RaftEvent;

/// <summary>A member was found to have lost its disk. Its votes and acknowledgements are ignored until it is readmitted.</summary>
public sealed class AmnesiaFound : RaftEvent
{
    /// <summary>The member.</summary>
    public required NodeId Node { get; init; }
}

/// <summary>The member quiesced because its group is idle, or resumed.</summary>
public sealed class QuiesceChanged : RaftEvent
{
    /// <summary>Whether the member is now quiesced.</summary>
    public required bool IsQuiesced { get; init; }
}

/// <summary>A message was refused. It may still have advanced the member's term.</summary>
public sealed class MessageRefused : RaftEvent
{
    /// <summary>The reason.</summary>
    public required ReceiveStatus Status { get; init; }

    /// <summary>The sender, as claimed in the message.</summary>
    public required NodeId From { get; init; }

    /// <summary>What kind of message it was.</summary>
    public required MessageKind Kind { get; init; }
}

/// <summary>
/// The caller's loop seems to break its contract. The core continues, because a disk may only be slow. Only a core from
/// <see cref="RaftCore.Create"/> emits this event.
/// </summary>
public sealed class LoopWarning : RaftEvent
{
    /// <summary>What was found.</summary>
    public required LoopWarningKind Kind { get; init; }

    /// <summary>What the loop did, and what it must do.</summary>
    public required string Message { get; init; }
}

/// <summary>An invariant was violated. The core stops permanently, but the process continues.</summary>
public sealed class CoreFaulted : RaftEvent
{
    /// <summary>The violated condition, and the member's state at that time.</summary>
    public required string Reason { get; init; }
}
