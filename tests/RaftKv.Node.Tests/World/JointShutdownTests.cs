using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Shutdown;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.World;
using static RaftKv.Node.Tests.Support.SimulatedList;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/members.md, joint shutdown. The members are changed by hand; the simulator covers automatic membership.</summary>
public sealed class JointShutdownTests
{
    private const long Second = 1_000_000;
    private const int GraceTicks = 300;

    [Theory]
    [InlineData(3, 0)]
    [InlineData(3, 1)]
    [InlineData(3, 2)]
    [InlineData(5, 4, Traits = ["Category", "Long"])]
    public void Members_stay_until_the_slowest_has_drained_and_then_all_exit_at_once(int members, int slowest)
    {
        SimulatedCluster cluster = Settled(1, members);
        SimulatedNode slow = cluster.Nodes[slowest];
        Drain([.. cluster.Nodes]);
        Stop([.. cluster.Nodes.Where(node => node != slow)]);
        cluster.Run(20 * Second);

        WriteAt(cluster, slow);
        slow.Stop();
        cluster.RunUntil(() => cluster.Nodes.All(node => !node.IsWorking), Second / 10);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_leader_that_defers_its_handover_keeps_its_term_and_its_quorum_until_it_hands_over(bool stopAll)
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode leader = cluster.Leader!;
        SimulatedNode[] others = [.. cluster.Nodes.Where(node => stopAll && node != leader)];
        leader.PostInput(new ApplicationDrainStartedInput(GraceTicks) { DefersHandover = true });
        Drain(others);
        Stop(others);
        cluster.Run(3 * Second);

        WriteAt(cluster, leader);
        Assert.Same(leader, cluster.Leader);
        Assert.False(leader.Driver!.HasHandedOverRoles);
        Drain(leader);
        cluster.RunUntil(() => cluster.Leader != leader, Second / 10);
    }

    [Fact]
    public void Followers_stay_until_the_leader_has_saved_its_last_backup()
    {
        SimulatedCluster cluster = Settled(1);
        Drain([.. cluster.Nodes]);
        Dictionary<SimulatedNode, ApplicationDrainedInput> drained = cluster.Nodes.ToDictionary(node => node, _ => new ApplicationDrainedInput());
        foreach (SimulatedNode node in cluster.Nodes)
            node.PostInput(drained[node]);
        cluster.Run(2 * Second);

        Assert.Equal([cluster.Leader], cluster.Nodes.Where(node => drained[node].WhenSafeToClose.IsCompleted));
        cluster.Leader!.Stop();
        cluster.RunUntil(() => drained.Values.All(input => input.WhenSafeToClose.IsCompleted), Second / 10);
    }

    [Fact]
    public void A_leader_that_closes_before_the_others_drain_leaves_the_last_backup_to_its_successor()
    {
        SimulatedCluster cluster = Settled(1);
        (SimulatedNode early, SimulatedNode[] late) = (cluster.Leader!, Followers(cluster));
        Drain(early);
        ApplicationDrainedInput closing = new();
        early.PostInput(closing);
        cluster.RunUntil(() => closing.WhenSafeToClose.IsCompleted && cluster.Leader is { } next && next != early);
        cluster.Leader!.TransferLeadership(early.Id);
        cluster.RunUntil(() => cluster.Leader == early);
        Drain(late);
        cluster.Run(Second / 10);

        early.Stop();

        cluster.RunUntil(() => late.Contains(cluster.Leader), Second);
        Write(cluster);
    }

    [Fact]
    public void A_member_that_stops_alone_waits_only_a_moment_for_members_that_do_not_respond()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode[] followers = Followers(cluster);
        followers[0].Pause();
        Drain(followers[1]);
        followers[1].Stop();
        cluster.RunUntil(() => !followers[1].IsWorking, Second / 2);
    }

    [Theory]
    [InlineData(3, 1, 1, true, true)]
    [InlineData(3, 1, 1, false, true)]
    [InlineData(5, 2, 1, true, true)]
    [InlineData(3, 0, 2, true, true)]
    [InlineData(3, 0, 1, true, false)]
    [InlineData(3, 0, 1, false, false)]
    [InlineData(5, 1, 1, true, false)]
    [InlineData(3, 0, 3, true, false)]
    [InlineData(1, 0, 1, true, false)]
    public void A_voter_reports_its_stop_only_if_it_leaves_running_voters_without_a_quorum(
        int members, int down, int stopping, bool drains, bool isReported)
    {
        foreach (bool includesLeader in (bool[])[false, true])
        {
            SimulatedCluster cluster = Settled(1, members);
            SimulatedNode[] nodes = [.. Followers(cluster), cluster.Leader!];
            SimulatedNode[] leaving = includesLeader ? nodes[^stopping..] : nodes[down..(down + stopping)];
            Array.ForEach(nodes[..down], node => node.Kill());
            cluster.Run(5 * Second);
            List<string> trace = [];
            cluster.TraceLine = trace.Add;

            Drain(drains ? leaving : []);
            Stop(leaving);
            cluster.RunUntil(() => leaving.All(node => !node.IsWorking));

            Assert.Equal(isReported ? stopping : 0, trace.Count(line => line.Contains("ends the quorum", StringComparison.Ordinal)));
        }
    }

    [Fact]
    public void A_member_whose_signal_comes_a_moment_later_still_has_a_quorum()
    {
        SimulatedCluster cluster = Settled(1);
        (SimulatedNode late, SimulatedNode[] early) = (cluster.Leader!, Followers(cluster));
        Drain(early);
        Stop(early);
        cluster.Run(Second / 2);
        Drain(late);
        cluster.Run(5 * Second);

        WriteAt(cluster, late);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_member_that_stops_alone_does_not_wait(int member)
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode node = cluster.Nodes[member];
        Drain(node);
        node.Stop();
        cluster.RunUntil(() => !node.IsWorking, Second / 20);
    }

    [Fact]
    public void A_stopping_member_does_not_wait_if_the_running_voters_form_a_quorum()
    {
        SimulatedCluster cluster = Settled(1, members: 5);
        SimulatedNode[] two = Followers(cluster)[..2];
        Drain(two);
        two[0].Stop();
        cluster.RunUntil(() => !two[0].IsWorking, Second / 20);
    }

    [Long]
    [Theory]
    [InlineData(false, 33)]
    [InlineData(true, 4)]
    public void The_wait_ends_with_the_grace_period_or_when_the_draining_member_is_killed(bool isKilled, int seconds)
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode[] drained = [cluster.Nodes[1], cluster.Nodes[2]];
        Drain([.. cluster.Nodes]);
        Stop(drained);
        cluster.Run(2 * Second);
        if (isKilled)
            cluster.Nodes[0].Kill();

        cluster.RunUntil(() => drained.All(node => !node.IsWorking), seconds * Second);
    }

    [Fact]
    public void A_shutdown_notice_matches_the_wire_format_and_malformed_notices_are_rejected()
    {
        ShutdownAnnouncement notice = new(9, ShutdownPhase.Drained);
        byte[] bytes = notice.Encode();

        Assert.Equal("03020900000000000000", Convert.ToHexString(bytes));
        Assert.Equal(bytes, ShutdownAnnouncement.Decode([.. bytes, 1])?.Encode());
        Assert.Null(ShutdownAnnouncement.Decode([3, 5, .. bytes[2..]]));
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Null(ShutdownAnnouncement.Decode(bytes.AsSpan(0, length))));
    }

    [Fact]
    public void A_notice_lists_stopping_peers_after_the_fields_that_earlier_releases_read()
    {
        NodeId[] peers = [new(4), new(258)];
        byte[] bytes = new ShutdownAnnouncement(9, ShutdownPhase.Drained, peers).Encode();

        Assert.Equal("03020900000000000000" + "0200" + "0400000000000000" + "0201000000000000", Convert.ToHexString(bytes));
        Assert.Equal(peers, ShutdownAnnouncement.Decode([.. bytes, 1])!.Value.StoppingPeers.ToArray());
        Assert.Null(ShutdownAnnouncement.Decode(bytes.AsSpan(..^1)));
    }

    private static void WriteAt(SimulatedCluster cluster, SimulatedNode node)
    {
        SimulatedProposal write = node.Propose([1]);
        cluster.RunUntil(() => write.IsOver);
        Assert.NotNull(write.Result);
    }

    private static void Drain(params SimulatedNode[] nodes) =>
        Array.ForEach(nodes, node => node.PostInput(new ApplicationDrainStartedInput(GraceTicks)));

    private static void Stop(SimulatedNode[] nodes) => Array.ForEach(nodes, node => node.Stop());
}
