using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="RaftNode.WaitForLeadershipAsync"/>.</summary>
public sealed class LeaderTermTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_leader_gets_its_term_only_after_it_has_applied_the_earlier_terms()
    {
        using ManualResetEventSlim mayApply = new(initialState: true);
        await using TestCluster cluster = new(1) { NewMachine = () => new ListMachine { ThrowOn = _ => !mayApply.Wait(Until.WaitLimit, Token) } };
        await cluster.StartAllAsync();
        LeaderTerm first = await cluster[1].WaitForLeadershipAsync(Token);
        Assert.Equal(first.Term, (await cluster[1].ProposeAsync(new byte[] { 1 }, Token)).Position.Term);
        Assert.Same(first, await cluster[1].WaitForLeadershipAsync(Token));
        Assert.False(first.Lost.IsCancellationRequested);
        await cluster.StopAsync(1);
        await Until.True(() => first.Lost.IsCancellationRequested, "the stop ends the term");

        mayApply.Reset();
        await cluster.StartAsync(1);
        await cluster.UntilLeaderAsync();
        Task<LeaderTerm> second = cluster[1].WaitForLeadershipAsync(Token);
        bool wasEarly = second.IsCompleted;
        mayApply.Set();

        Assert.False(wasEarly);
        Assert.True((await second).Term > first.Term);
        Assert.Equal(1, cluster.Machine(1).Count);
    }

    [Fact]
    public async Task A_deposed_leader_keeps_working_while_its_callback_blocks_and_its_proposals_get_a_later_term()
    {
        await using TestCluster cluster = new(2);
        await cluster.StartAllAsync();
        Task<LeaderTerm>[] waits = [.. cluster.Nodes.Select(node => node.WaitForLeadershipAsync(Token))];
        int leader = Array.IndexOf(waits, await Task.WhenAny(waits)) + 1;
        LeaderTerm term = await waits[leader - 1];
        TaskCompletionSource mayReturn = new();
        // On a busy machine, the term may be over already. The callback then runs inside Register.
        Task registered = Task.Run(() => term.Lost.Register(() => mayReturn.Task.Wait(Token)), Token);
        await Until.True(() => registered.IsCompleted || term.Lost.IsCancellationRequested, "the callback is registered");

        await cluster.StopAsync(3 - leader);
        await Until.True(() => term.Lost.IsCancellationRequested, "the leader steps down without a quorum");
        await cluster.StartAsync(3 - leader);
        CommandResult result = await cluster[leader].ProposeAsync(new byte[] { 1 }, Token);
        mayReturn.SetResult();

        Assert.True(result.Position.Term > term.Term);
    }

    [Fact]
    public async Task A_wait_without_a_quorum_ends_when_it_is_cancelled_or_the_node_stops()
    {
        await using TestCluster cluster = new(3);
        await cluster.StartAsync(1);
        RaftNode node = cluster[1];
        using CancellationTokenSource cancellation = new();
        Task cancelled = node.WaitForLeadershipAsync(cancellation.Token);
        Task stopped = node.WaitForLeadershipAsync(Token);

        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        await cluster.StopAsync(1);

        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => stopped)).Error);
        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => node.WaitForLeadershipAsync(Token))).Error);
    }
}
