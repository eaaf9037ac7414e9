using RaftKv.Raft;

namespace RaftKv.Housekeeping;

/// <summary>An active alarm.</summary>
public sealed record StoreAlarm
{
    /// <summary>The cause of the alarm.</summary>
    public required AlarmKind Kind { get; init; }

    /// <summary>
    /// The member that the alarm was raised for. This is the leader that detected the problem, unless the caller specified a member.
    /// </summary>
    public required NodeId Member { get; init; }

    /// <summary>
    /// Whether the alarm is cleared automatically when its cause is gone. It is false for an alarm that was raised manually, or with
    /// <see cref="StoreOptionsBase.AlarmsStay"/>.
    /// </summary>
    public required bool EndsByItself { get; init; }
}
