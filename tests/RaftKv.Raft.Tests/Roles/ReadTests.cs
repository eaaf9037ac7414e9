using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Roles;

/// <summary>Which messages confirm a read (thesis 6.4).</summary>
public sealed class ReadTests
{
    private readonly Script _group = new();

    private List<Message> InFlight => _group.World.InFlight;

    [Theory]
    [InlineData("nodes 2 incarnations=on", true)]
    [InlineData("nodes 3 incarnations=on", true)]
    [InlineData("nodes 3 incarnations=on witness=3", true)]
    [InlineData("nodes 4 incarnations=on", false)]
    [InlineData("nodes 5 incarnations=on", false)]
    [InlineData("nodes 3", false)]
    public void A_request_needs_no_round_only_if_its_recorded_sender_and_the_leader_are_a_quorum(string group, bool needsNoRound)
    {
        _group.Run(group, "elect 1", "read 2", "deliver");
        Assert.Equal([needsNoRound ? MessageKind.ReadIndexResponse : MessageKind.Heartbeat], InFlight.Select(message => message.Kind).Distinct());
    }

    [Fact]
    public void A_request_from_a_disk_that_is_not_recorded_yet_waits_for_a_round()
    {
        _group.Run("nodes 3 incarnations=on", "cut 2", "elect 1", "mend", "tick 1", "deliver", "drop", "read 2", "deliver");
        Assert.Empty(InFlight.OfType<ReadIndexResponse>());
        _group.Run("settle");
        Assert.True(HasRead(2));
    }

    [Fact]
    public void A_deposed_leader_does_not_confirm_the_read_of_a_member_that_lost_its_disk()
    {
        _group.Run("nodes 3 incarnations=on prevote=off checkquorum=off", "elect 1", "cut 1", "campaign 3", "settle");
        _group.Run("crash 2", "wipe 2", "restart 2", "mend", "cut 3", "tick 1", "deliver", "drop", "read 2");
        Assert.IsType<ReadIndexRequest>(Assert.Single(InFlight));
        _group.Run("settle");
        Assert.False(HasRead(2));
    }

    [Fact]
    public void A_request_confirms_no_read_of_the_leader()
    {
        _group.Run("nodes 3 incarnations=on", "elect 1", "read 2", "read 1", "drop kind=Heartbeat", "settle");
        Assert.Equal((false, true), (HasRead(1), HasRead(2)));
    }

    [Fact]
    public void A_follower_commits_up_to_the_read_index_before_its_acknowledgement_arrives()
    {
        _group.Run("nodes 3 incarnations=on", "elect 1", "propose 1 a", "deliver", "deliver from=3", "drop");
        Assert.True(_group[2].Commit < _group[1].Commit);
        _group.Run("read 2", "settle");
        Assert.Equal(_group[1].Commit, _group[2].Commit);
    }

    [Fact]
    public void A_round_for_reads_skips_learners_but_a_periodic_round_does_not()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "add 4", "change 1 l4", "settle", "read 1");
        Assert.Equal([2, 3], InFlight.Select(message => message.To.Value));
        _group.Run("drop", "tick 1");
        Assert.Equal([2, 3, 4], InFlight.OfType<Heartbeat>().Select(message => message.To.Value));
    }

    [Fact]
    public void A_round_for_reads_reaches_both_halves_of_a_joint_configuration()
    {
        _group.Run("nodes 3", "elect 1", "add 4", "change 1 l4", "settle", "change 1 v4 l3", "drop", "read 1");
        Assert.Equal([2, 3, 4], InFlight.Select(message => message.To.Value));
    }

    [Theory]
    [InlineData(1, true, LeaderReadQueue.RoundsInFlightMax)]
    [InlineData(2, true, LeaderReadQueue.RoundsInFlightMax)]
    [InlineData(1, false, 1)]
    [InlineData(2, false, 1)]
    public void Reads_beyond_the_limit_in_flight_share_the_next_confirmation(int member, bool overlaps, int limit)
    {
        _group.Run("nodes 2 incarnations=on", "elect 1");
        _group[member].OverlapReads(overlaps);
        _group.Run([.. Enumerable.Repeat($"read {member}", 20)]);
        Assert.Equal(limit, InFlight.Count);
        _group.Run("deliver", "deliver");
        Assert.Single(InFlight);
    }

    [Fact]
    public void A_response_also_completes_the_reads_of_an_earlier_request_that_was_lost()
    {
        _group.Run("nodes 3 incarnations=on", "elect 1", "read 2", "drop", "read 2", "settle", "tick 2 count=4");
        Assert.True(HasRead(2));
        Assert.Empty(InFlight);
    }

    private bool HasRead(long member) => _group.World[new NodeId(member)].History.LowestReadIndex is not null;
}
