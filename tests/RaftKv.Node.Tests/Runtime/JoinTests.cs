using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="Joining"/> and <see cref="MembershipChangeRouter"/>: knowing one member is enough.</summary>
public sealed class JoinTests
{
    private const int JoinDone = 30;
    private const int JoinRefused = 31;

    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task A_node_that_joins_through_a_follower_becomes_a_voter(bool secure)
    {
        using TestAuthority authority = new();
        await using TestCluster cluster = new(3)
        {
            StopTimeout = StopTimeout,
            Certificates = secure ? id => new SettableCertificates(authority.Issue(id)) : null,
        };
        await cluster.StartAllAsync();
        await cluster[1].ProposeAsync(BitConverter.GetBytes(1), Token);
        RaftNode leader = await cluster.UntilLeaderAsync();
        long follower = cluster.Nodes.First(node => node != leader).NodeId.Value;

        EndPoint address = await cluster.StartJoiningAsync(4, through: follower);

        await Until.True(() => IsVoter(cluster, 4, at: 4), "it votes");
        await cluster[4].ReadBarrierAsync(Token);
        Assert.Equal([1], cluster.Machine(4).Commands.Select(command => BitConverter.ToInt32(command)));
        Assert.Equal(address, cluster[4].Members.List().Single(member => member.NodeId == new NodeId(4)).Address);
        await Until.True(() => cluster.Log.LinesOf(JoinDone).Length == 1, "it is said once");
    }

    [Long]
    [Fact]
    public async Task A_healthy_join_logs_no_connection_warning()
    {
        // With long ticks, the pause of a busy machine is not an outage.
        await using TestCluster cluster = new(1) { StopTimeout = StopTimeout, TickInterval = TestCluster.PatientTick };
        await cluster.StartAllAsync();
        await Until.Bootstrapped(cluster[1]);

        await cluster.StartJoiningAsync(2, through: 1);
        await Until.True(() => IsVoter(cluster, 2, at: 2), "the node that has asked to join votes");
        await cluster[1].Members.AddAsync(new NodeId(3), await cluster.StartJoiningAsync(3), Token);
        await Until.True(() => IsVoter(cluster, 3, at: 3), "the node that was added votes");

        Assert.Equal("", string.Join('\n', cluster.Log.LinesOf(21).Concat(cluster.Log.LinesOf(23))));
    }

    [Long]
    [Fact]
    public async Task Any_member_can_look_up_a_node_ID_by_its_address()
    {
        await using TestCluster cluster = new(3) { StopTimeout = StopTimeout };
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        EndPoint address = new DnsEndPoint("db4", 7004);
        await leader.Members.ChangeAsync(MembershipChange.AddLearner(new NodeId(4), address), Token);

        foreach (ClusterMember member in leader.Members.List().Where(member => member.NodeId.Value <= 3))
        {
            await Until.True(async () => await FindAsync(member, address) == new NodeId(4), "it is known there");
            Assert.Null(await FindAsync(member, new DnsEndPoint("db5", 7005)));
        }

        RaftKvException elsewhere = await Assert.ThrowsAsync<RaftKvException>(
            () => MemberLookup.FindAsync("invoices", leader.Members.List()[0].Address!, address, null, Token));
        Assert.Equal(RaftKvError.InvalidOptions, elsewhere.Error);

        Task<NodeId?> FindAsync(ClusterMember through, EndPoint wanted) =>
            MemberLookup.FindAsync("orders", through.Address!, wanted, null, Token);
    }

    [Long]
    [Fact]
    public async Task A_node_that_restarts_while_joining_is_added_exactly_once()
    {
        await using TestCluster cluster = new(3) { StopTimeout = StopTimeout };
        await cluster.StartAllAsync();
        await cluster.UntilLeaderAsync();
        for (int i = 0; i < 5; i++)
        {
            await cluster.StartJoiningAsync(4, through: 1 + i % 3);
            await cluster.StopAsync(4);
        }
        await cluster.StartJoiningAsync(4, through: 1);
        await Until.True(() => IsVoter(cluster, 4, at: 4), "it votes");
        await cluster.StopAsync(4);

        await cluster.StartJoiningAsync(4, through: 1);
        await cluster[4].ProposeAsync(BitConverter.GetBytes(1), Token);
        await cluster[1].ReadBarrierAsync(Token);
        await Until.True(() => IsVoter(cluster, 4, at: 1), "member 1 says so");
        Assert.Equal(4, cluster[1].Members.List().Count);
    }

    [Long]
    [Fact]
    public async Task A_node_that_cannot_be_added_logs_the_reason_and_joins_once_it_can()
    {
        await using TestCluster cluster = new(3) { StopTimeout = StopTimeout };
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        EndPoint elsewhere = new DnsEndPoint("nowhere.invalid", 7004);
        await leader.Members.ChangeAsync(MembershipChange.AddLearner(new NodeId(4), elsewhere), Token);

        await cluster.StartJoiningAsync(4, through: 1);

        await Until.True(() => ReceivesReason(cluster, "Member 4 already exists at nowhere.invalid:7004"), "it is told why not");
        await leader.Members.RemoveAsync(new NodeId(4), Token);
        await Until.True(() => IsVoter(cluster, 4, at: 4), "it votes");
    }

    [Long]
    [Fact]
    public async Task A_node_with_the_certificate_of_another_member_cannot_join()
    {
        using TestAuthority authority = new();
        await using TestCluster cluster = new(1)
        {
            Certificates = id => new SettableCertificates(authority.Issue(id == 4 ? 5 : id)),
        };
        await cluster.StartAllAsync();
        await cluster.UntilLeaderAsync();

        await cluster.StartJoiningAsync(4, through: 1);

        await Until.True(() => ReceivesReason(cluster, "its certificate names raftkv://orders/5, not raftkv://orders/4"), "it is told why not");
        Assert.Single(cluster[1].Members.List());
    }

    [Fact]
    public async Task A_change_requested_at_any_member_is_forwarded_to_the_leader()
    {
        await using TestCluster cluster = new(3) { StopTimeout = StopTimeout };
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        RaftNode[] others = [.. cluster.Nodes.Where(node => node != leader)];
        EndPoint address = await cluster.StartJoiningAsync(4);

        await others[0].Members.AddAsync(new NodeId(4), address, Token);
        await Until.True(() => IsVoter(cluster, 4, at: 4), "it votes");
        await others[0].Members.AddAsync(new NodeId(4), address, Token);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(
            () => others[1].Members.AddAsync(new NodeId(5), address, Token));
        Assert.Equal((RaftKvError.MembershipRefused, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
        await others[1].Members.RemoveAsync(new NodeId(4), Token);

        Assert.Equal(RaftKvError.Removed, (await cluster[4].Stopped.WaitAsync(Until.WaitLimit, Token))?.Error);
    }

    [Fact]
    public async Task A_change_without_a_leader_fails_at_its_deadline_as_not_applied()
    {
        // Two of three members are down and time is frozen. Three timers are pending: the tick, and one reconnection for each of the two.
        const int Waiting = 3;
        ManualTime time = new();
        await using TestCluster cluster = new(3) { Time = time };
        await cluster.StartAsync(1);
        await Until.True(() => time.Waiting == Waiting, "the others cannot be reached");
        Task change = cluster[1].Members.RemoveAsync(new NodeId(3), Token);
        // A change that times out during an attempt has an unknown outcome, so time out between attempts, when the backoff and deadline timers are
        // both pending.
        await Until.True(() => time.Waiting == Waiting + 2, "it pauses before it tries again");
        time.Advance(cluster.RequestTimeout);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => change);

        Assert.Equal((RaftKvError.NotLeader, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
    }

    // Other reasons may be logged first, such as a missing leader.
    private static bool ReceivesReason(TestCluster cluster, string reason) =>
        cluster.Log.LinesOf(JoinRefused).Any(line => line.Contains(reason, StringComparison.Ordinal));

    private static bool IsVoter(TestCluster cluster, long id, long at) => cluster.Find(at) is { } node
        && node.Members.List().Any(member => member.NodeId == new NodeId(id) && member.Kind == MemberKind.Voter);
}
