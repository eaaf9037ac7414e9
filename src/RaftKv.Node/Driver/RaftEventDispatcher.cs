using RaftKv.Node.Driver.Attestation;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>Passes the core's events to the parts of the driver.</summary>
internal sealed class RaftEventDispatcher(
    DriverContext context, ServingExecutor executor, PendingNodeRequests requests, MembershipManager membership,
    SnapshotAndRetentionCoordinator snapshots, StateDivergenceDetector divergence)
{
    public void Dispatch(RaftEvent raftEvent)
    {
        switch (raftEvent)
        {
            case LeaderChanged change:
                context.State.Leader = change.Leader;
                membership.DuplicateBootstrapGuard.OnLeaderChanged(change.Leader);
                requests.LeadershipTransfers.OnLeaderChanged(change.Leader);
                requests.ScheduleRetry();
                break;
            case ConfigurationChanged change:
                membership.OnConfigurationChanged(change);
                snapshots.SetConfiguration(change.Configuration);
                divergence.SetConfiguration(change.Configuration);
                context.Host.OnMembersChanged(change.Configuration);
                break;
            case TransferAborted:
                requests.LeadershipTransfers.OnAttemptAborted();
                requests.ScheduleRetry();
                break;
            case RoleChanged change:
                context.State.Role = change.Current;
                if (change.Current == Role.Leader)
                    context.Options.Links?.OnElected(membership.Configuration);
                break;
            case QuiesceChanged change:
                context.State.IsQuiesced = change.IsQuiesced;
                break;
            case MessageRefused { Status: ReceiveStatus.IndexPastEnd, Kind: MessageKind.Heartbeat }
                when membership.IsIncarnationRecorded(context.Options.Incarnation):
                context.LogSink.Doubt();
                executor.Stop(NodeErrorFactory.LostAcknowledgedEntries(context.Options.Self));
                break;
            case CoreFaulted faulted:
                executor.Stop(new RaftKvException(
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
