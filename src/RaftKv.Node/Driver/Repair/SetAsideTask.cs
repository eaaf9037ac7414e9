using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Notices;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Repair;

/// <summary>
/// Gives up a former witness's log and state, after which it rejoins as after a lost disk. The task first only observes whether a leader lasts
/// without this member, and may be dropped until <see cref="Begin"/>.
/// </summary>
internal sealed class SetAsideTask(DriverContext context) : LogOrStateRepairTask(context.Options.ElectionTicks, leader: default)
{
    // Ticks between the notices that keep the leader from quiescing.
    private const int NoticeIntervalTicks = 5;

    private NodeId _lastLeader = context.Core.Leader;

    public override RepairKind Kind => RepairKind.SetAside;

    /// <summary>Whether the other members have shown that they have a quorum.</summary>
    public bool MayBegin => HasStableLeader;

    // An installation without a state waits for the pending batches, and reads the state machine's position for the next driver.
    public void Begin() => context.ApplySink.Install(LogPosition.Zero, LogFormat.First, hasState: false);

    public override void OnResponse(NodeInput input)
    {
        if (input is MachineInstalledInput)
            context.LogSink.SetLogAndStateAside();
        IsFinished |= input is RepairDoneInput;
    }

    public override void OnPeerMessage(NodeId from, RepairNotice message)
    {
        // The sender retries with another member.
    }

    public override void OnPeerMessage(NodeId from, MemberNotice message)
    {
        // The next driver handles the notices that follow.
    }

    protected override void AdvanceRepair()
    {
        if (RecentLeader.Node != NodeId.None)
            _lastLeader = RecentLeader.Node;
        if (_lastLeader != NodeId.None && TicksSinceStart % NoticeIntervalTicks == 0)
            context.Transport.SendRepair(_lastLeader, new RepairWait(context.Options.Group));
    }
}
