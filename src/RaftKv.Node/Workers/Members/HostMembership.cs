using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Routes membership requests from other nodes to the target group.</summary>
internal sealed class HostMembership(Func<GroupId, IHostedGroup?> find) : IMembershipHandler
{
    public async Task<MembershipResponse> ChangeAsync(MembershipRequest request)
    {
        if (find(request.Group) is not { } group)
            return new MembershipResponse(MembershipVerdict.NotLeader, NodeId.None, "", $"group {request.Group} does not run here");
        if (request.Change.IsLookup)
            return Find(group, request.Change.Address!);
        try
        {
            await group.ChangeAsync(request.Change).InPlace();
            return CreateResponse(group, MembershipVerdict.Done, group.Status.Raft.Leader, "");
        }
        catch (RaftKvException e)
        {
            MembershipVerdict verdict = e.Error switch
            {
                _ when e.Outcome == WriteOutcome.Unknown => MembershipVerdict.Unknown,
                RaftKvError.NotLeader => MembershipVerdict.NotLeader,
                RaftKvError.MembershipRefused or RaftKvError.InvalidTarget => MembershipVerdict.Refused,
                RaftKvError.UnhealthyCluster => MembershipVerdict.Unhealthy,
                RaftKvError.LearnerNotReady => MembershipVerdict.LearnerNotReady,
                _ => MembershipVerdict.NotDone,
            };
            return CreateResponse(group, verdict, e.LeaderHint ?? NodeId.None, e.Message);
        }
    }

    private static MembershipResponse Find(IHostedGroup group, string address)
    {
        Configuration configuration = group.Status.Raft.Configuration;
        foreach (NodeId member in configuration.Members())
        {
            if (configuration.AddressOf(member) == address)
                return new MembershipResponse(MembershipVerdict.Done, member, address, "");
        }
        return new MembershipResponse(MembershipVerdict.NotDone, NodeId.None, "", $"no member has the address {address}");
    }

    private static MembershipResponse CreateResponse(IHostedGroup group, MembershipVerdict verdict, NodeId leader, string reason)
    {
        Configuration configuration = group.Status.Raft.Configuration;
        return new MembershipResponse(verdict, leader, configuration.AddressOf(leader) ?? "", reason);
    }
}
