using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>Early elections on whole members in virtual time. Source: <see cref="RaftCore.ReportGone"/>.</summary>
public sealed class FailoverTests
{
    private const long TickMicros = 100_000;

    [Long]
    [Theory]
    [InlineData(3, 0)]
    [InlineData(5, 2)]
    public void A_killed_leader_is_replaced_within_a_tick_and_waiting_requests_continue(int members, int splitVotesPercentMax)
    {
        int runs = Seeds.Rounds(100);
        int late = 0;
        for (ulong seed = 1; seed <= (ulong)runs; seed++)
        {
            SimulatedCluster cluster = SimulatedList.Settled(seed, members, commands: 0);
            (SimulatedNode leader, SimulatedNode[] followers) = (cluster.Leader!, SimulatedList.Followers(cluster));
            Term term = leader.Driver!.Term;
            SimulatedProposal[] writes = [.. followers.Select(node => node.Propose([1]))];
            // The followers' logs differ if the leader dies while it replicates.
            cluster.Run(cluster.Random.Next(1000));

            List<string> trace = [$"Seed {seed}"];
            cluster.TraceLine = trace.Add;
            leader.Kill();
            long killedAt = cluster.NowMicros;
            SimulatedRead[] reads = [.. followers.Select(node => node.Read(static () => { }))];
            cluster.RunUntil(() => writes.All(write => write.Result is not null) && reads.All(read => read.Succeeded));

            Assert.Equal(followers.Length, cluster.History.Count);
            Assert.True(cluster.NowMicros - killedAt < 4 * TickMicros, string.Join('\n', trace));
            late += cluster.NowMicros - killedAt < TickMicros && cluster.Leader!.Driver!.Term == term.Next ? 0 : 1;
        }
        Assert.InRange(late, 0, runs * splitVotesPercentMax / 100);
    }

    [Fact]
    public void A_leader_that_loses_power_is_replaced_only_after_the_election_timeout()
    {
        SimulatedCluster cluster = SimulatedList.Settled(1);

        cluster.Leader!.Crash();
        cluster.Run(8 * TickMicros);

        Assert.Null(cluster.Leader);
    }

    [Fact]
    public void A_proposal_that_is_retried_after_a_newer_one_is_forwarded_in_a_separate_message()
    {
        RaftCore core = new(new RaftOptions { Self = new NodeId(1) }, new RaftRestore { Configuration = Configuration.Of(1, 2) }, new(1));
        core.Receive(new Heartbeat { Header = new(default, new NodeId(2), new NodeId(1), new Term(1)), Commit = default, Round = 0 });

        core.Propose(requestId: 7, new byte[1]);
        core.Propose(requestId: 3, new byte[1]);

        Ready ready = core.TakeReady();
        Message[] sent = [.. ready.SendNow.Span, .. ready.SendAfterPersist.Span];
        Assert.Equal([7, 3], sent.OfType<ProposeRequest>().Select(static request => Assert.Single(request.Proposals.ToArray()).RequestId));
    }

    [Fact]
    public void A_forwarded_write_lost_in_a_disconnect_is_resent_when_the_same_leader_returns()
    {
        SimulatedCluster cluster = SimulatedList.Settled(1, commands: 0);
        (SimulatedNode leader, SimulatedNode follower) = (cluster.Leader!, SimulatedList.Followers(cluster)[0]);
        Term term = leader.Driver!.Term;
        cluster.Network.Isolate(follower.Id, [leader.Id]);
        SimulatedProposal write = follower.Propose([1]);

        follower.Driver!.Handle(new PeerGoneInput(leader.Id));
        cluster.Run(3 * TickMicros);
        cluster.Heal();
        cluster.Run(2 * TickMicros);

        Assert.NotNull(write.Result);
        Assert.Equal((leader, term, 1), (cluster.Leader, leader.Driver.Term, cluster.History.Count));
    }
}
