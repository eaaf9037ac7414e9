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
            case LeaderChanged change:
                context.State.Leader = change.Leader;
                components.Membership.DuplicateBootstrapGuard.OnLeaderChanged(change.Leader);
                components.Requests.LeadershipTransfers.OnLeaderChanged(change.Leader);
                components.Requests.ScheduleRetry();
                break;
            case ConfigurationChanged change:
                components.Membership.OnConfigurationChanged(change);
                components.SnapshotCoordinator.SetConfiguration(change.Configuration);
                components.DivergenceDetector.SetConfiguration(change.Configuration);
                context.Options.MembersChanged?.Invoke(change.Configuration);
                break;
            case TransferAborted:
                components.Requests.LeadershipTransfers.OnAttemptAborted();
                components.Requests.ScheduleRetry();
                break;
            case RoleChanged change:
                context.State.Role = change.Current;
                if (change.Current == Role.Leader)
                    context.Options.Connections.Links?.OnElected(components.Membership.Configuration);
                break;
            case QuiesceChanged change:
                context.State.IsQuiesced = change.IsQuiesced;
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
