using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Testing.World;

/// <summary>Passes a driver's events on to the runtime, adds them to the trace, and checks them.</summary>
internal sealed class ProcessObserver(SimulatedCluster cluster, SimulatedNode node, ProcessProbe probe, INodeObserver runtime) : INodeObserver
{
    public void Happened(RaftEvent happening)
    {
        runtime.Happened(happening);
        switch (happening)
        {
            case RoleChanged role:
                probe.TraceEvent(DescribeRole(role.Current), role.Term.Value);
                if (role is { Previous: Role.PreCandidate, Current: Role.Candidate })
                    probe.Check(() => cluster.Checks.Elections.CheckCampaign(node.Id, probe.Core, role.Term));
                break;
            case LeaderChanged leader:
                probe.TraceEvent("knows leader", leader.Leader.Value);
                break;
            case ConfigurationChanged changed:
                probe.TraceEvent(nameof(ConfigurationChanged), changed.Term.Value);
                probe.Check(() => cluster.Checks.CheckFormatSupported(node, changed.Configuration));
                break;
            default:
                probe.TraceEvent(happening.GetType().Name, happening.Term.Value);
                break;
        }
    }

    public void Installed(LogPosition position)
    {
        runtime.Installed(position);
        probe.TraceEvent("took the state up to", position.Index.Value);
        node.HasInstalledAsNonMember = !probe.Core.Status.Configuration.IsMember(node.Id);
    }

    public void InstallFailed(string reason)
    {
        runtime.InstallFailed(reason);
        probe.TraceEvent($"took no state: {reason}");
    }

    public void LogDamaged(GroupDamage damage)
    {
        runtime.LogDamaged(damage);
        probe.TraceEvent($"lacks {damage.Places}");
    }

    public void Stalled(string reason)
    {
        runtime.Stalled(reason);
        probe.TraceEvent($"expects no leader: {reason}");
    }

    public void MembershipDecided(string decision)
    {
        runtime.MembershipDecided(decision);
        probe.TraceEvent($"decides: {decision}");
        probe.Check(() => MembershipDecisionCheck.Require(cluster, probe.Core, decision));
    }

    public void NotAdmitted(Configuration members) => runtime.NotAdmitted(members);

    public void HealthChanged(ClusterHealth health) => runtime.HealthChanged(health);

    public void LogMended()
    {
        runtime.LogMended();
        probe.TraceEvent("has its log");
    }

    public void FormatActivated(LogFormat format, LogIndex index)
    {
        runtime.FormatActivated(format, index);
        probe.TraceEvent($"writes {format} from", index.Value);
    }

    public void StateConfirmed(LogPosition position)
    {
        runtime.StateConfirmed(position);
        probe.TraceEvent("is sound at", position.Index.Value);
    }

    public void StateDiverged(LogPosition position, string slice)
    {
        runtime.StateDiverged(position, slice);
        probe.TraceEvent($"differs {slice}, as of", position.Index.Value);
        node.IsIsolated = true;
        probe.Check(() => cluster.StateVerdictReached?.Invoke(node, StateVerdict.Diverged));
    }

    public void StateDisputed(LogPosition position, string held)
    {
        runtime.StateDisputed(position, held);
        probe.TraceEvent($"does not know who is right: {held}");
        probe.Check(() => cluster.StateVerdictReached?.Invoke(node, StateVerdict.Disputed));
    }

    public void StateDamaged(LogPosition position, string damage)
    {
        runtime.StateDamaged(position, damage);
        probe.TraceEvent($"cannot read its state: {damage}");
    }

    void INodeObserver.DamageReported(string damage, bool isRebuilt)
    {
        runtime.DamageReported(damage, isRebuilt);
        probe.TraceEvent($"finds its state damaged: {damage}");
        node.IsIsolated |= isRebuilt;
        probe.Check(() => cluster.StateVerdictReached?.Invoke(node, StateVerdict.Damaged));
    }

    public void StateRebuilt(LogPosition position)
    {
        runtime.StateRebuilt(position);
        probe.TraceEvent("was rebuilt up to", position.Index.Value);
        node.IsIsolated = false;
    }

    public void Stopped(RaftKvException reason)
    {
        runtime.Stopped(reason);
        probe.TraceEvent($"stopped: {reason.Message}");
        if (reason.Error != RaftKvError.Stopped)
            probe.Check(() => CheckStopReason(reason));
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
        if (reason is { Error: RaftKvError.Faulted, InnerException: { } cause and not StorageException } && cause != node.MachineFailure)
            throw new SimulationException($"Member {node.Id} faulted: {cause.Message}", cause);
        cluster.Faulted?.Invoke(node, reason);
    }
}
