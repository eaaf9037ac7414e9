using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>The scenario steps that change the membership or the log format, within the limits of the FaultTracker.</summary>
/// <param name="cluster">The cluster.</param>
/// <param name="faultTracker">Decides which changes the cluster tolerates.</param>
internal sealed class MembershipStepRunner(SimulatedCluster cluster, FaultTracker faultTracker)
{
    // The maximum number of nodes that a run adds to the initial members.
    private const int NewNodesMax = 4;

    /// <summary>Starts a new node, and asks the leader to add it.</summary>
    public void AddMember(bool asLearner = false)
    {
        if (!faultTracker.MayAddMember() || FindLeader() is not { } leader || TryStartNewNode(leader) is not { } node)
            return;
        EndPoint address = SimulatedCluster.AddressOf(node.Id);
        RequestChange(leader, asLearner ? MembershipChange.AddLearner(node.Id, address) : MembershipChange.Add(node.Id, address), NodeId.None);
    }

    /// <summary>Starts a new node, and asks each leader to add it as a witness until one has done so.</summary>
    public void AddWitness()
    {
        SimulatedNode node = cluster.AddNode();
        node.IsWitness = true;
        RequestUntilAdded();

        void RequestUntilAdded()
        {
            if (!faultTracker.IsMembershipChanging && !faultTracker.WasEverMember(node.Id) && FindLeader() is { } leader)
                RequestChange(leader, MembershipChange.AddWitness(node.Id, SimulatedCluster.AddressOf(node.Id)), NodeId.None);
            if (!faultTracker.WasEverMember(node.Id))
                cluster.Events.ScheduleAfter(cluster.Options.TickMicros, RequestUntilAdded);
        }
    }

    /// <summary>Asks the leader to activate the newest log format that every member supports.</summary>
    public void ActivateNewestLogFormat()
    {
        if (FindLeader() is { } leader)
            _ = leader.Change(MembershipChange.ActivateFormat());
    }

    /// <summary>Runs a step whose argument is a member.</summary>
    /// <returns>False if the verb is not a membership step.</returns>
    public bool TryRunMemberStep(string verb, NodeId member)
    {
        switch (verb)
        {
            case "leave":
                if (faultTracker.MayRemoveVoter(member, isReplaced: false) && FindLeader() is { } leaderForRemoval)
                    RequestChange(leaderForRemoval, MembershipChange.Remove(member), member, removesVoter: true);
                return true;
            case "replace":
                if (faultTracker.MayRemoveVoter(member, isReplaced: true) && FindLeader() is { } leaderForReplacement
                    && TryStartNewNode(leaderForReplacement) is { } node)
                    RequestChange(leaderForReplacement, MembershipChange.Replace(member, node.Id, SimulatedCluster.AddressOf(node.Id)), member);
                return true;
            case "demote":
                if (faultTracker.MayRemoveVoter(member, isReplaced: false) && FindLeader() is { } leaderForDemotion)
                    RequestChange(leaderForDemotion, MembershipChange.Demote(member), NodeId.None, removesVoter: true);
                return true;
            case "promote":
                if (!faultTracker.IsMembershipChanging && faultTracker.IsLearner(member) && !faultTracker.IsDamaged(member)
                    && FindLeader() is { } leaderForPromotion)
                    RequestChange(leaderForPromotion, MembershipChange.Promote(member), NodeId.None);
                return true;
            default:
                return false;
        }
    }

    private SimulatedNode? FindLeader() => cluster.Leader is { IsWorking: true, IsPaused: false } leader ? leader : null;

    // A new node runs the leader's build.
    private SimulatedNode? TryStartNewNode(SimulatedNode leader) =>
        cluster.Nodes.Count < cluster.Options.Members + NewNodesMax ? cluster.AddNode(leader.Formats) : null;

    private void RequestChange(SimulatedNode leader, MembershipChange change, NodeId leavingMember, bool removesVoter = false) =>
        faultTracker.OnMembershipChangeRequested(leader.Change(change), leader, leavingMember, removesVoter);
}
