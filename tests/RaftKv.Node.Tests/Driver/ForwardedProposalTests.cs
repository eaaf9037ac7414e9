using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="PendingProposals"/>: when a forwarded proposal completes, fails or is retried.</summary>
public sealed class ForwardedProposalTests
{
    private readonly ScriptedMember _member = new();
    private readonly AwaitedProposal _proposal = new(42);

    [Fact]
    public void A_forwarded_proposal_completes_when_its_entry_is_applied_locally()
    {
        Forward();
        _member.ReceiveResponse(1, ProposeStatus.Appended);
        Assert.False(_proposal.HasEnded);
        _member.ReceiveEntries(1, ScriptedMember.Noop(1, 1), _member.Appended(1, 2));
        Assert.Equal(new LogIndex(2), _proposal.Result!.Value.Position.Index);
    }

    [Fact]
    public void A_forwarded_proposal_refused_after_it_was_appended_is_applied_once()
    {
        // The message was duplicated: the first copy was appended, the leader was deposed, and the second copy was rejected.
        Forward();
        _member.ReceiveResponse(1, ProposeStatus.NotLeader);
        Assert.False(_proposal.HasEnded);
        _member.ReceiveEntries(2, ScriptedMember.Noop(1, 1), _member.Appended(1, 2), ScriptedMember.Noop(2, 3));
        Assert.Equal(new LogIndex(2), _proposal.Result!.Value.Position.Index);
        Assert.Equal(1, _member.Forwarded);
        Assert.Single(_member.Machine.Commands);
    }

    [Fact]
    public void A_forwarded_proposal_is_resent_when_an_entry_of_a_later_term_applies_first()
    {
        Forward();
        long first = _member.LastForwarded.Proposals.Span[0].RequestId;
        _member.ReceiveEntries(2, ScriptedMember.Noop(1, 1), ScriptedMember.Noop(2, 2));
        Assert.False(_proposal.HasEnded);
        Assert.Equal(2, _member.Forwarded);
        Assert.Equal(new Term(2), _member.LastForwarded.Term);
        Assert.True(_member.LastForwarded.Proposals.Span[0].RequestId > first);
        _member.ReceiveEntries(2, ScriptedMember.Noop(1, 1), ScriptedMember.Noop(2, 2), _member.Appended(2, 3));
        Assert.NotNull(_proposal.Result);
    }

    [Fact]
    public void A_proposal_without_a_response_is_resent_with_the_same_id_in_the_same_term()
    {
        Forward();
        long first = _member.LastForwarded.Proposals.Span[0].RequestId;
        for (int tick = 0; tick < 25; tick++)
        {
            _member.Input(TickInput.Instance);
            _member.ReceiveHeartbeat(1);
        }
        Assert.Equal(2, _member.Forwarded);
        Assert.Equal(first, _member.LastForwarded.Proposals.Span[0].RequestId);
        Assert.Equal(new Term(1), _member.LastForwarded.Term);
    }

    [Fact]
    public void A_proposal_is_not_resent_while_its_response_may_wait_behind_the_entries_of_the_leader()
    {
        const int LagTicks = 15;
        Forward();
        for (int round = 2; round < 45; round++)
        {
            _member.Input(TickInput.Instance);
            _member.ReceiveHeartbeat(1, round, isUrgentCopy: true);
            if (round - LagTicks > 1)
                _member.ReceiveHeartbeat(1, round - LagTicks);
        }
        Assert.Equal(1, _member.Forwarded);

        _member.ReceiveHeartbeat(1, round: 45);

        Assert.Equal(2, _member.Forwarded);
    }

    [Theory]
    [InlineData(ProposeStatus.Busy, RaftKvError.Busy)]
    [InlineData(ProposeStatus.TooLarge, RaftKvError.TooLarge)]
    public void A_proposal_that_the_leader_rejects_fails_immediately(ProposeStatus status, RaftKvError error)
    {
        Forward();
        _member.ReceiveResponse(1, status);
        Assert.Equal((error, WriteOutcome.NotApplied), (_proposal.Failure!.Error, _proposal.Failure.Outcome));
        Assert.Equal(ScriptedMember.Leader, _proposal.Failure.LeaderHint);
    }

    [Fact]
    public void A_stop_fails_sent_proposals_as_unknown_and_unsent_ones_as_not_applied()
    {
        AwaitedProposal unsent = new(1);
        _member.Input(unsent);
        _member.Driver.Stop(NodeErrorFactory.Stopped());
        Assert.Equal(WriteOutcome.NotApplied, unsent.Failure!.Outcome);
        ScriptedMember other = new();
        other.ReceiveHeartbeat(1);
        other.Input(_proposal);
        other.Driver.Stop(NodeErrorFactory.Stopped());
        Assert.Equal(WriteOutcome.Unknown, _proposal.Failure!.Outcome);
    }

    private void Forward()
    {
        _member.ReceiveHeartbeat(1);
        _member.Input(_proposal);
        Assert.Equal(1, _member.Forwarded);
    }
}
