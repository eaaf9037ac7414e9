using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Testing.World;

/// <summary>Passes a driver's events on to the runtime, adds them to the trace, and checks them.</summary>
internal sealed class CheckingNodeObserver(SimulatedCluster cluster, SimulatedNode node, SimulationNodeTestHooks probe, INodeObserver inner)
    : INodeObserver
{
    public void Happened(RaftEvent happening)
    {
        inner.Happened(happening);
        switch (happening)
        {
            case RoleChanged role:
                probe.TraceEvent(DescribeRole(role.Current), role.Term.Value);
                if (role is { Previous: Role.PreCandidate, Current: Role.Candidate })
                    probe.RunCheck(() => cluster.InvariantChecker.ElectionChecker.CheckCampaign(node.Id, probe.Core, role.Term));
                break;
            case LeaderChanged leader:
                probe.TraceEvent("knows leader", leader.Leader.Value);
                break;
            case ConfigurationChanged changed:
                probe.TraceEvent(nameof(ConfigurationChanged), changed.Term.Value);
                probe.RunCheck(() => cluster.InvariantChecker.CheckFormatSupported(node, changed.Configuration));
                break;
            default:
                probe.TraceEvent(happening.GetType().Name, happening.Term.Value);
                break;
        }
    }

    public void Installed(LogPosition position)
    {
        inner.Installed(position);
        probe.TraceEvent("took the state up to", position.Index.Value);
        node.InstalledSnapshotAsNonMember = !probe.Core.Status.Configuration.IsMember(node.Id);
        OnReplacementCompleted();
    }

    public void InstallFailed(string reason)
    {
        inner.InstallFailed(reason);
        probe.TraceEvent($"took no state: {reason}");
    }

    public void LogDamaged(GroupDamage damage)
    {
        inner.LogDamaged(damage);
        probe.TraceEvent($"lacks {damage.Places}");
    }

    public void Stalled(string reason)
    {
        inner.Stalled(reason);
        probe.TraceEvent($"expects no leader: {reason}");
    }

    public void MembershipDecided(string decision)
    {
        inner.MembershipDecided(decision);
        probe.TraceEvent($"decides: {decision}");
        probe.RunCheck(() => AutomaticMembershipChecker.Verify(cluster, probe.Core, decision));
    }

    public void NotAdmitted(Configuration members) => inner.NotAdmitted(members);

    public void HealthChanged(ClusterHealth health) => inner.HealthChanged(health);

    public void LogMended()
    {
        inner.LogMended();
        probe.TraceEvent("has its log");
    }

    public void FormatActivated(LogFormat format, LogIndex index)
    {
        inner.FormatActivated(format, index);
        probe.TraceEvent($"writes {format} from", index.Value);
    }

    public void StateConfirmed(LogPosition position)
    {
        inner.StateConfirmed(position);
        probe.TraceEvent("is sound at", position.Index.Value);
    }

    public void StateDiverged(LogPosition position, string slice)
    {
        inner.StateDiverged(position, slice);
        probe.TraceEvent($"differs {slice}, as of", position.Index.Value);
        node.IsAwaitingRebuild = true;
        probe.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Diverged));
    }

    public void StateDisputed(LogPosition position, string held)
    {
        inner.StateDisputed(position, held);
        probe.TraceEvent($"does not know who is right: {held}");
        probe.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Disputed));
    }

    public void StateDamaged(LogPosition position, string damage)
    {
        inner.StateDamaged(position, damage);
        probe.TraceEvent($"cannot read its state: {damage}");
    }

    void INodeObserver.DamageReported(string damage, bool willRebuild)
    {
        inner.DamageReported(damage, willRebuild);
        probe.TraceEvent($"finds its state damaged: {damage}");
        node.IsAwaitingRebuild |= willRebuild;
        probe.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Damaged));
    }

    public void StateRebuilt(LogPosition position)
    {
        inner.StateRebuilt(position);
        probe.TraceEvent("was rebuilt up to", position.Index.Value);
        OnReplacementCompleted();
    }

    public void Stopped(RaftKvException reason)
    {
        inner.Stopped(reason);
        probe.TraceEvent($"stopped: {reason.Message}");
        if (reason.Error != RaftKvError.Stopped)
            probe.RunCheck(() => CheckStopReason(reason));
    }

    private static string DescribeRole(Role role) => role switch
    {
        Role.Leader => "leads in term",
        Role.Candidate => "campaigns in term",
        Role.PreCandidate => "asks before term",
        _ => "follows in term",
    };

    // The runtime stops a member on any exception. Unless the disk or the state machine threw it, it is a bug.
    private void CheckStopReason(RaftKvException reason)
    {
        if (reason is { Error: RaftKvError.Faulted, InnerException: { } cause and not StorageException } && cause != node.LastApplyException)
            throw new SimulationException($"Member {node.Id} faulted: {cause.Message}", cause);
        cluster.OnFaulted?.Invoke(node, reason);
    }

    private void OnReplacementCompleted()
    {
        node.IsAwaitingRebuild = false;
        probe.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.ReplacementCompleted));
    }
}
