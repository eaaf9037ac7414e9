using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Roles;

/// <summary>What a follower accepts from its leader, and what it sends.</summary>
public sealed class FollowerTests
{
    private readonly Script _group = new();

    private List<Message> InFlight => _group.World.InFlight;

    [Fact]
    public void Heartbeats_arrive_once_in_each_interval()
    {
        _group.Run("nodes 2 heartbeat=3", "elect 1", "tick 1 count=9");
        Assert.Equal(3, InFlight.OfType<Heartbeat>().Count());
    }

    [Fact]
    public void A_commit_notice_gets_no_response_during_an_installation()
    {
        _group.Run("nodes 2", "elect 1", "propose 1 a", "deliver", "deliver", "tick 1");
        Assert.Equal([false, true], InFlight.OfType<Heartbeat>().Select(heartbeat => _group[2].RespondWhileInstalling(heartbeat) is not null));
    }

    [Theory]
    [InlineData("read 2")]
    [InlineData("propose 2 a")]
    public void A_follower_with_a_pending_request_does_not_quiesce(string request)
    {
        _group.Run("nodes 3 quiesce=3", "elect 1", request, "drop", "tick 1 count=3", "deliver");
        Assert.Equal((false, true), (_group[2].Status.IsQuiesced, _group[3].Status.IsQuiesced));
    }

    [Fact]
    public void No_read_index_is_requested_after_the_last_read_is_served()
    {
        _group.Run("nodes 2", "elect 1", "read 2", "deliver", "deliver", "deliver", "deliver kind=ReadIndexResponse");
        Assert.Empty(InFlight);
    }

    [Fact]
    public void A_proposal_that_is_retried_at_once_is_forwarded_in_valid_messages()
    {
        _group.Run("nodes 2", "elect 1");
        _group[2].Propose(1, default);
        _group[2].Propose(1, default);
        _group.Run("settle");
        Assert.Equal((0, new LogIndex(2)), (_group[1].Status.RefusedMessages, _group[1].Commit));
    }

    [Theory]
    [InlineData(EntryKind.Noop)]
    [InlineData(EntryKind.Configuration)]
    [InlineData((EntryKind)77)]
    public void An_entry_whose_payload_does_not_fit_its_kind_is_rejected(EntryKind kind)
    {
        _group.Run("nodes 2", "elect 1", "propose 1 a");
        AppendRequest valid = InFlight.OfType<AppendRequest>().Single();
        ReadOnlyMemory<Entry> entries = new[] { new Entry(valid.Entries.Span[0].Position, kind, new byte[1]) };
        Assert.Equal(ReceiveStatus.Malformed, _group[2].Receive(MessageDamage.CopyWith(valid, nameof(valid.Entries), entries)));
    }

    [Theory]
    [InlineData(ProposeStatus.Appended, 2, 1)]
    [InlineData(ProposeStatus.Appended, -1, 1)]
    [InlineData(ProposeStatus.Appended, 0, -1)]
    [InlineData(ProposeStatus.Appended, 1, 0)]
    [InlineData((ProposeStatus)77, 1, 1)]
    public void An_impossible_result_of_a_proposal_is_rejected(ProposeStatus status, long term, long index)
    {
        _group.Run("nodes 2", "elect 1");
        ProposalResult[] results = [new(1, status, new LogPosition(new Term(term), new LogIndex(index)), NodeId.None)];
        ProposeResponse response = new() { Header = _group[1].Protocol.HeaderTo(new NodeId(2)), Session = 0, Results = results };
        Assert.Equal(ReceiveStatus.Malformed, _group[2].Receive(response));
    }

    [Fact]
    public void A_follower_does_not_quiesce_before_it_has_applied_everything()
    {
        _group.Run("nodes 3 quiesce=3 machines=slow", "elect 1", "apply 1", "apply 3", "tick 1 count=3", "deliver");
        Assert.Equal((false, true), (_group[2].Status.IsQuiesced, _group[3].Status.IsQuiesced));
        _group.Run("unreachable 3 1");
        Assert.False(_group[3].Status.IsQuiesced);
    }

    [Fact]
    public void A_snapshot_that_is_installed_without_a_leader_ends_its_transfer_silently()
    {
        _group.Run("nodes 3", "elect 1", "cut 3", "propose 1 a", "settle", "compact 1", "mend", "unreachable 1 3", "settle");
        _group.Run("gone 3 1", "drop", "install 3", "progress 3");
        Assert.Equal(new LogIndex(2), _group[3].Commit);
        Assert.Empty(InFlight);
    }
}
