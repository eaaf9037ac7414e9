using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using static RaftKv.Node.Tests.Support.SharedHostGroup;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/architecture.md, "Many groups".</summary>
public sealed class InputDeferrerTests
{
    [Fact]
    public void An_idle_follower_answers_every_heartbeat_once_and_is_rarely_loaded()
    {
        const int Ticks = 160;
        using SharedHostGroup group = new();
        (Member follower, Term term) = (group.Followers[0], group.Leader.Driver.Term);
        (int followerVisits, int leaderVisits) = (follower.Visits, group.Leader.Visits);
        group.Sent.Clear();

        group.Tick(Ticks);

        long[] rounds = [.. group.Sent.OfType<Heartbeat>().Where(sent => sent.To == follower.Id).Select(static sent => sent.Round)];
        Assert.Equal(Ticks, rounds.Length);
        Assert.Equal(rounds, group.Sent.OfType<HeartbeatResponse>().Where(sent => sent.From == follower.Id).Select(static sent => sent.Round));
        Assert.InRange(follower.Visits - followerVisits, 1, Ticks / 8);
        Assert.Equal(Ticks, group.Leader.Visits - leaderVisits);
        Assert.Equal((Role.Leader, term), (group.Leader.Driver.Role, group.Leader.Driver.Term));
    }

    [Fact]
    public void A_follower_campaigns_at_the_same_tick_as_on_a_host_of_its_own() => Assert.All(
        Enumerable.Range(0, 20),
        static idleTicks => Assert.Equal(TicksUntilCampaign(idleTicks, sharesHost: false), TicksUntilCampaign(idleTicks, sharesHost: true)));

    [Fact]
    public void A_follower_that_has_answered_a_heartbeat_refuses_to_vote() => Assert.All(Enumerable.Range(0, 20), static idleTicks =>
    {
        using SharedHostGroup group = new();
        group.Tick(idleTicks);
        (Member voter, RaftStatus leader) = (group.Followers[0], group.Leader.Driver.Status);
        group.Sent.Clear();

        MessageHeader header = new(default, group.Followers[1].Id, voter.Id, leader.Term.Next);
        group.Post(voter, new MessagesInput([new VoteRequest { Header = header, Last = leader.Last }]));

        Assert.DoesNotContain(group.Sent, static sent => sent is VoteResponse { Granted: true });
        Assert.Equal(leader.Term, voter.Driver.Term);
    });

    [Fact]
    public void A_response_from_a_newer_term_deposes_the_leader_at_once()
    {
        using SharedHostGroup group = new();
        MessageHeader header = new(default, group.Followers[0].Id, group.Leader.Id, group.Leader.Driver.Term.Next);

        group.Post(group.Leader, new MessagesInput([new HeartbeatResponse { Header = header, Round = 1 }]));

        Assert.Equal(Role.Follower, group.Leader.Status.Raft.Role);
    }

    [Fact]
    public void Writes_and_reads_need_no_tick_on_any_member()
    {
        using SharedHostGroup group = new();
        foreach (Member member in group.Followers.Append(group.Leader))
        {
            (AwaitedProposal write, Read read) = (new(1), new());
            group.Post(member, write);
            group.Post(member, read);
            Assert.True(write.Result is not null && read.HasSucceeded);
        }
        Assert.All(group.Followers, static follower => Assert.Equal(3, follower.Machine.Count));
    }

    [Fact]
    public void The_next_tick_shows_a_write_in_every_status()
    {
        using SharedHostGroup group = new();
        for (int i = 0; i < ElectionTicks; i++)
        {
            group.Post(group.Leader, new AwaitedProposal(1));
            group.Tick();
            Assert.All(group.Followers.Append(group.Leader), member => Assert.Equal(group.Leader.Driver.Commit, member.Status.Applied));
        }
    }

    [Fact]
    public void A_leader_keeps_in_memory_only_the_entries_that_a_follower_lacks()
    {
        using SharedHostGroup group = new();
        group.Followers[0].IsCutOff = true;
        group.Post(group.Leader, new AwaitedProposal(new byte[100]));
        group.Tick();
        Assert.True(group.Leader.Driver.HeldBytes > 100);
        Assert.Equal(0, group.Followers[1].Driver.HeldBytes);

        group.Followers[0].IsCutOff = false;
        group.Tick(ElectionTicks);

        Assert.Equal((0, 1), (group.Leader.Driver.HeldBytes, group.Followers[0].Machine.Count));
    }

    [Fact]
    public void The_health_shows_a_lost_follower_as_soon_as_on_a_host_of_its_own() => Assert.InRange(
        TicksUntilDegraded(sharesHost: true), 1, TicksUntilDegraded(sharesHost: false) + (ElectionTicks / 2));

    private static int TicksUntilCampaign(int idleTicks, bool sharesHost)
    {
        using SharedHostGroup group = new(sharesHost);
        group.Tick(idleTicks);
        group.Leader.IsCutOff = true;
        group.Sent.Clear();
        return TicksUntil(group, () => group.Sent.Exists(static sent => sent is PreVoteRequest));
    }

    private static int TicksUntilDegraded(bool sharesHost)
    {
        using SharedHostGroup group = new(sharesHost);
        Assert.False(group.Leader.Status.Health!.IsDegraded);
        group.Followers[0].IsCutOff = true;
        return TicksUntil(group, () => group.Leader.Status.Health!.IsDegraded);
    }

    private static int TicksUntil(SharedHostGroup group, Func<bool> condition)
    {
        int ticks = 0;
        for (; !condition(); ticks++)
        {
            Assert.True(ticks < 4 * ElectionTicks);
            group.Tick();
        }
        return ticks;
    }

    private sealed class Read : ReadInput
    {
        public bool HasSucceeded { get; private set; }

        protected internal override void Succeed() => HasSucceeded = true;

        protected internal override void Fail(RaftKvException reason) => throw reason;
    }
}
