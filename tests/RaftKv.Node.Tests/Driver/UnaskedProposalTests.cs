using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="RaftNode.CommitAsync"/>: when a command that needs no result completes.</summary>
public sealed class UnaskedProposalTests
{
    private readonly AwaitedProposal _proposal = new(42) { IsUnasked = true };

    [Fact]
    public void On_the_leader_a_command_without_a_result_completes_on_commit_and_is_applied_once()
    {
        LoneLeader leader = new();
        leader.Write();
        leader.Apply();
        AwaitedProposal requested = new(43);
        leader.Input(_proposal);
        leader.Input(requested);
        Assert.False(_proposal.HasEnded);
        leader.Write();
        Assert.Equal(leader.Driver.Commit, _proposal.Result!.Value.Position.Index.Next);
        Assert.False(requested.HasEnded);
        leader.Apply();
        Assert.True(requested.HasEnded);
        Assert.Equal(2, leader.Machine.Commands.Length);
        Assert.Equal(0, leader.Driver.PendingProposals);
    }

    [Fact]
    public void On_a_follower_a_command_without_a_result_completes_when_it_is_applied_locally()
    {
        ScriptedMember member = new();
        member.ReceiveHeartbeat(1);
        member.Input(_proposal);
        member.ReceiveResponse(1, ProposeStatus.Appended);
        Assert.False(_proposal.HasEnded);
        member.ReceiveEntries(1, ScriptedMember.Noop(1, 1), member.Appended(1, 2));
        Assert.Equal(new LogIndex(2), _proposal.Result!.Value.Position.Index);
    }

    [Fact]
    public void An_uncommitted_command_of_a_stopped_leader_has_an_unknown_outcome()
    {
        LoneLeader leader = new();
        leader.Write();
        leader.Input(_proposal);
        leader.Driver.Stop(NodeErrorFactory.Stopped());
        leader.Write();
        Assert.Equal(WriteOutcome.Unknown, _proposal.Failure!.Outcome);
    }
}
