using System.Diagnostics;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>An application that blocks all threads of the .NET thread pool, which is the most common way for services to misbehave.</summary>
[Collection(nameof(StarvedPoolTests))]
[CollectionDefinition(nameof(StarvedPoolTests), DisableParallelization = true)]
public sealed class StarvedPoolTests
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    // The allowed delay beyond a request's timeout on a busy machine. Without dedicated threads, it would last as long as the starvation.
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(2);

    // Far shorter than the starvation and the stop timeout, so a call that waits for either still fails its test.
    private static readonly TimeSpan WaitMax = Until.WaitLimit / 3;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Long, Slow]
    public async Task A_starved_thread_pool_stops_neither_the_leader_nor_writes_and_reads(bool secure)
    {
        using TestAuthority authority = new();
        await using TestCluster cluster = new(3)
        {
            TickInterval = TimeSpan.FromMilliseconds(100),
            RequestTimeout = RequestTimeout,
            Certificates = secure ? id => new SettableCertificates(authority.Issue(id)) : null,
        };
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        Term term = leader.Status.Raft.Term;
        await StarvedPool.During(() =>
        {
            // Longer than three election timeouts.
            Stopwatch passed = Stopwatch.StartNew();
            for (int i = 0; passed.Elapsed < TimeSpan.FromSeconds(4); i++)
            {
                foreach (RaftNode node in cluster.Nodes)
                {
                    InTime(() => node.ProposeAsync(new byte[] { (byte)i }).AsTask().Wait());
                    InTime(() => node.ReadBarrierAsync().AsTask().Wait());
                }
            }
            Assert.Equal((Role.Leader, term), (leader.Status.Raft.Role, leader.Status.Raft.Term));
        });
    }

    [Fact]
    public async Task A_leader_is_replaced_and_restarts_while_the_thread_pool_is_starved()
    {
        await using TestCluster cluster = new(3) { TickInterval = TimeSpan.FromMilliseconds(20), StopTimeout = Until.WaitLimit };
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        long id = leader.NodeId.Value;
        int port = leader.ListenEndPoint!.Port;
        RaftNode other = cluster.Nodes.First(node => node != leader);
        await StarvedPool.During(() =>
        {
            Assert.True(leader.DisposeAsync().AsTask().Wait(WaitMax));
            other.ProposeAsync(new byte[] { 1 }).AsTask().Wait();
            RaftNodeOptions options = cluster.Options(id, Loopback.Bind(port));
            Task<RaftNode> starting = RaftNode.StartAsync(options, store => new ListMachine(store, 100));
            starting.Wait();
            starting.Result.ProposeAsync(new byte[] { 2 }).AsTask().Wait();
            Assert.True(starting.Result.DisposeAsync().AsTask().Wait(WaitMax));
        });
    }

    [Long]
    [Fact]
    public async Task A_request_without_a_leader_times_out_while_the_thread_pool_is_starved()
    {
        await using TestCluster cluster = new(3) { TickInterval = TimeSpan.FromMilliseconds(50), RequestTimeout = TimeSpan.FromSeconds(1) };
        await cluster.StartAsync(1);
        await StarvedPool.During(() =>
        {
            AggregateException failure = Assert.Throws<AggregateException>(() => cluster[1].ProposeAsync(new byte[] { 1 }).AsTask().Wait(WaitMax));
            Assert.Equal(RaftKvError.NoLeader, Assert.IsType<RaftKvException>(failure.InnerException).Error);
        });
    }

    private static void InTime(Action act)
    {
        Stopwatch taken = Stopwatch.StartNew();
        act();
        Assert.InRange(taken.Elapsed, TimeSpan.Zero, RequestTimeout + Grace);
    }
}
