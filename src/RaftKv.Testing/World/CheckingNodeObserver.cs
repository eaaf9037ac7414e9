using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Testing.World;

/// <summary>Passes a driver's events on to the runtime, adds them to the trace, and checks them.</summary>
internal sealed class CheckingNodeObserver(SimulatedCluster cluster, SimulatedNode node, SimulationNodeTestHooks testHooks, INodeObserver inner)
    : INodeObserver
{
    public void Happened(RaftEvent happening)
    {
        inner.Happened(happening);
        switch (happening)
        {
            case RoleChanged roleChange:
                testHooks.TraceEvent(DescribeRole(roleChange.Current), roleChange.Term.Value);
                if (roleChange is { Previous: Role.PreCandidate, Current: Role.Candidate })
                {
                    cluster.ActiveCheckers.Add(typeof(DisruptiveElectionChecker));
                    testHooks.RunCheck(() => cluster.InvariantChecker.ElectionChecker.CheckCampaign(node.Id, testHooks.Core, roleChange.Term));
                }
                break;
            case LeaderChanged leaderChange:
                testHooks.TraceEvent("knows leader", leaderChange.Leader.Value);
                break;
            case ConfigurationChanged configurationChange:
                testHooks.TraceEvent(nameof(ConfigurationChanged), configurationChange.Term.Value);
                testHooks.RunCheck(() => cluster.InvariantChecker.CheckFormatSupported(node, configurationChange.Configuration));
                break;
            default:
                testHooks.TraceEvent(happening.GetType().Name, happening.Term.Value);
                break;
        }
    }

    public void Installed(LogPosition position)
    {
        inner.Installed(position);
        testHooks.TraceEvent("took the state up to", position.Index.Value);
        node.InstalledSnapshotAsNonMember = !testHooks.Core.Status.Configuration.IsMember(node.Id);
        OnReplacementCompleted();
    }

    public void InstallFailed(string reason)
    {
        inner.InstallFailed(reason);
        testHooks.TraceEvent($"took no state: {reason}");
    }

    public void LogDamaged(GroupDamage damage)
    {
        inner.LogDamaged(damage);
        testHooks.TraceEvent($"lacks {damage.Places}");
    }

    public void Stalled(string reason)
    {
        inner.Stalled(reason);
        testHooks.TraceEvent($"expects no leader: {reason}");
    }

    public void MembershipDecided(string decision)
    {
        inner.MembershipDecided(decision);
        testHooks.TraceEvent($"decides: {decision}");
        cluster.OnMembershipDecided?.Invoke();
        testHooks.RunCheck(() => AutomaticMembershipChecker.Verify(cluster, testHooks.Core, decision));
    }

    public void NotAdmitted(Configuration members) => inner.NotAdmitted(members);

    public void HealthChanged(ClusterHealth health) => inner.HealthChanged(health);

    void INodeObserver.DegradationNeedsAttention(ClusterHealth health) => inner.DegradationNeedsAttention(health);

    void INodeObserver.LeaderStaysUnknown(Term term) => inner.LeaderStaysUnknown(term);

    void INodeObserver.StopEndsQuorum(string members)
    {
        inner.StopEndsQuorum(members);
        testHooks.TraceEvent($"ends the quorum, which also lacks {members}");
    }

    public void LogMended()
    {
        inner.LogMended();
        testHooks.TraceEvent("has its log");
    }

    public void FormatActivated(LogFormat format, LogIndex index)
    {
        inner.FormatActivated(format, index);
        testHooks.TraceEvent($"writes {format} from", index.Value);
    }

    public void StateConfirmed(LogPosition position)
    {
        inner.StateConfirmed(position);
        testHooks.TraceEvent("is sound at", position.Index.Value);
    }

    public void StateDiverged(LogPosition position, string slice)
    {
        inner.StateDiverged(position, slice);
        testHooks.TraceEvent($"differs {slice}, as of", position.Index.Value);
        node.IsAwaitingRebuild = true;
        testHooks.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Diverged));
    }

    public void StateDisputed(LogPosition position, string held)
    {
        inner.StateDisputed(position, held);
        testHooks.TraceEvent($"does not know who is right: {held}");
        testHooks.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Disputed));
    }

    public void StateDamaged(LogPosition position, string damage)
    {
        inner.StateDamaged(position, damage);
        testHooks.TraceEvent($"cannot read its state: {damage}");
    }

    void INodeObserver.DamageReported(string damage, bool willRebuild)
    {
        inner.DamageReported(damage, willRebuild);
        testHooks.TraceEvent($"finds its state damaged: {damage}");
        node.IsAwaitingRebuild |= willRebuild;
        testHooks.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Damaged));
    }

    void INodeObserver.DataMissing()
    {
        inner.DataMissing();
        testHooks.TraceEvent("lacks the data of a full member");
    }

    public void StateRebuilt(LogPosition position)
    {
        inner.StateRebuilt(position);
        testHooks.TraceEvent("was rebuilt up to", position.Index.Value);
        OnReplacementCompleted();
    }

    public void Stopped(RaftKvException reason)
    {
        inner.Stopped(reason);
        testHooks.TraceEvent($"stopped: {reason.Message}");
        if (reason.Error != RaftKvError.Stopped)
            testHooks.RunCheck(() => CheckStopReason(reason));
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
        testHooks.RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.ReplacementCompleted));
    }
}
