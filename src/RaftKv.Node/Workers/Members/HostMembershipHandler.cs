using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Routes membership requests from other nodes to the target group.</summary>
internal sealed class HostMembershipHandler(Func<GroupId, IHostedGroup?> findGroup) : IMembershipHandler
{
    public async Task<MembershipResponse> HandleRequestAsync(MembershipRequest request)
    {
        if (findGroup(request.Group) is not { } group)
            return new MembershipResponse(MembershipResponseStatus.NotLeader, NodeId.None, "", $"group {request.Group} does not run here");
        if (request.Change.IsLookupByAddress)
            return LookUpMember(group, request.Change.Address!);
        try
        {
            await group.ChangeMembershipAsync(request.Change).InPlace();
            return CreateResponse(group, MembershipResponseStatus.Done, group.Status.Raft.Leader, "");
        }
        catch (RaftKvException e)
        {
            MembershipResponseStatus status = e.Error switch
            {
                _ when e.Outcome == WriteOutcome.Unknown => MembershipResponseStatus.Unknown,
                RaftKvError.NotLeader => MembershipResponseStatus.NotLeader,
                RaftKvError.MembershipRefused or RaftKvError.InvalidTarget => MembershipResponseStatus.Refused,
                RaftKvError.UnhealthyCluster => MembershipResponseStatus.Unhealthy,
                RaftKvError.LearnerNotReady => MembershipResponseStatus.LearnerNotReady,
                _ => MembershipResponseStatus.NotDone,
            };
            return CreateResponse(group, status, e.LeaderHint ?? NodeId.None, e.Message);
        }
    }

    private static MembershipResponse LookUpMember(IHostedGroup group, string address)
    {
        Configuration configuration = group.Status.Raft.Configuration;
        foreach (NodeId member in configuration.Members())
        {
            if (configuration.AddressOf(member) == address)
                return new MembershipResponse(MembershipResponseStatus.Done, member, address, "");
        }
        return new MembershipResponse(MembershipResponseStatus.NotDone, NodeId.None, "", $"no member has the address {address}");
    }

    private static MembershipResponse CreateResponse(IHostedGroup group, MembershipResponseStatus status, NodeId leader, string reason)
    {
        Configuration configuration = group.Status.Raft.Configuration;
        return new MembershipResponse(status, leader, configuration.AddressOf(leader) ?? "", reason);
    }
}
