using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Roles;

/// <summary>A member sends nothing while its term or its vote is not durable, even if the other of the two has not changed.</summary>
public sealed class HardStateDurabilityTests
{
    private readonly Script _group = new();

    [Fact]
    public void A_candidate_that_voted_for_itself_before_responds_to_nothing_until_its_new_term_is_durable()
    {
        _group.Run("nodes 3", "timeout 1", "deliver kind=PreVoteRequest to=2", "deliver kind=PreVoteResponse", "drop");

        _group.Run("slow 1", "timeout 1", "deliver kind=PreVoteRequest to=2", "drop to=3", "deliver kind=PreVoteResponse");
        _group.Run("timeout 3", "deliver from=3 to=1");

        Assert.Equal((Role.Candidate, new Term(2)), (_group[1].Role, _group[1].Term));
        Assert.Empty(SentBy(1));
        _group.Run("fast 1", "persist 1");
        Assert.Equal(2, SentBy(1).OfType<VoteRequest>().Count());
        Assert.Single(SentBy(1).OfType<PreVoteResponse>());
    }

    [Fact]
    public void A_member_that_votes_in_a_durable_term_responds_to_nothing_until_its_vote_is_durable()
    {
        _group.Run("nodes 3", "timeout 1", "deliver kind=PreVoteRequest to=2", "deliver kind=PreVoteResponse", "drop kind=PreVoteRequest");
        // The candidate's refusal teaches member 3 the term, without a vote.
        _group.Run("timeout 3", "deliver from=3 to=1", "deliver kind=PreVoteResponse", "drop from=3");
        Assert.Equal(new Term(1), _group[3].Term);

        _group.Run("slow 3", "deliver kind=VoteRequest to=3", "timeout 2", "deliver from=2 to=3");

        Assert.Empty(SentBy(3));
        _group.Run("fast 3", "persist 3");
        Assert.True(SentBy(3).OfType<VoteResponse>().Single().Granted);
        Assert.Single(SentBy(3).OfType<PreVoteResponse>());
    }

    private IEnumerable<Message> SentBy(long member) => _group.World.InFlight.Where(message => message.From.Value == member);
}
