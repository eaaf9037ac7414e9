using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>Passes the core's events to the parts of the driver.</summary>
internal sealed class RaftEventDispatcher(DriverContext context, DriverComponents components, MemberStopCoordinator stopCoordinator)
{
    public void Dispatch(RaftEvent raftEvent)
    {
        switch (raftEvent)
        {
            case LeaderChanged changed:
                context.State.Leader = changed.Leader;
                components.Requests.LeadershipTransfers.OnLeaderChanged(changed.Leader);
                components.Requests.ScheduleRetry();
                break;
            case ConfigurationChanged changed:
                components.Membership.OnConfigurationChanged(changed);
                components.SnapshotCoordinator.SetConfiguration(changed.Configuration);
                components.DivergenceDetector.SetConfiguration(changed.Configuration);
                context.Options.MembersChanged?.Invoke(changed.Configuration);
                break;
            case TransferAborted:
                components.Requests.LeadershipTransfers.OnAborted();
                components.Requests.ScheduleRetry();
                break;
            case RoleChanged changed:
                context.State.Role = changed.Current;
                break;
            case QuiesceChanged changed:
                context.State.IsQuiesced = changed.IsQuiesced;
                break;
            case MessageRefused { Status: ReceiveStatus.IndexPastEnd, Kind: MessageKind.Heartbeat }
                when components.Membership.IsIncarnationRecorded(context.Options.Incarnation):
                context.LogSink.Doubt();
                stopCoordinator.StopImmediately(NodeErrorFactory.LostAcknowledgedEntries(context.Options.Self));
                break;
            case CoreFaulted faulted:
                stopCoordinator.StopImmediately(new RaftKvException(
                    "The Raft core stopped, because this member's state contradicts a message that it received. A data directory was probably "
                    + $"copied, rolled back, or given to a member of another cluster: {faulted.Reason}", WriteOutcome.NotApplied)
                {
                    Error = RaftKvError.Faulted,
                });
                break;
            default:
                break;
        }
        context.Observer.Happened(raftEvent);
    }
}
