using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="RequestLimiter"/> and <see cref="NodeDriver.IsBehind"/>.</summary>
public sealed class RequestLimiterTests
{
    private const int Overhead = RequestLimiter.PerRequestOverheadBytes;

    [Fact]
    public void The_limit_bounds_the_count_and_size_of_requests_and_frees_their_capacity()
    {
        MemoryQuota memory = new(6400);
        RequestLimiter limit = new(2, memory);
        Assert.False(limit.TryAdmitRequest(6401 - Overhead));
        Assert.True(limit.TryAdmitRequest(1000));
        Assert.False(limit.TryAdmitRequest(5000));
        Assert.True(limit.TryAdmitRequest(40));
        Assert.False(limit.TryAdmitRequest(0));
        limit.OnRequestCompleted(1000);
        Assert.Equal((1, 40 + Overhead), (limit.InFlightCount, memory.UsedBytes));
        Assert.True(limit.TryAdmitRequest(0));
    }

    [Fact]
    public void A_group_takes_at_most_half_of_the_memory_that_other_groups_leave_free()
    {
        MemoryQuota memory = new(64 * Overhead);
        RequestLimiter one = new(1000, memory);
        RequestLimiter two = new(1000, memory);
        Assert.Equal(32, Enumerable.Range(0, 1000).Count(_ => one.TryAdmitRequest(0)));
        Assert.Equal(16, Enumerable.Range(0, 1000).Count(_ => two.TryAdmitRequest(0)));
        Assert.Equal(48 * Overhead, memory.UsedBytes);
        for (int i = 0; i < 32; i++)
            one.OnRequestCompleted(0);
        Assert.Equal(16, Enumerable.Range(0, 1000).Count(_ => two.TryAdmitRequest(0)));
    }

    [Fact]
    public void A_member_is_behind_while_a_proposal_is_pending_beyond_half_its_timeout()
    {
        ScriptedMember member = new();
        AwaitedProposal proposal = new(1);
        member.Input(proposal);
        for (int tick = 0; tick < 25; tick++)
        {
            Assert.False(member.Driver.IsBehind);
            member.Input(TickInput.Instance);
        }
        member.Input(TickInput.Instance);
        Assert.True(member.Driver.IsBehind);
        for (int tick = 0; tick < 25; tick++)
            member.Input(TickInput.Instance);
        Assert.True(proposal.HasEnded);
        Assert.False(member.Driver.IsBehind);
    }
}
