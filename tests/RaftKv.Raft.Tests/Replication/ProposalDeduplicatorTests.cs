using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Tests.Replication;

/// <summary>Tests that <see cref="ProposalDeduplicator"/> accepts each forwarded proposal only once.</summary>
public sealed class ProposalDeduplicatorTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(65_535)]
    [InlineData(65_536)]
    [InlineData(long.MaxValue - 1)]
    [InlineData(long.MaxValue)]
    public void Any_request_ID_is_accepted_only_once(long requestId)
    {
        SeenRequestIdWindow window = new();
        Assert.True(window.TryMarkSeen(requestId));
        Assert.False(window.TryMarkSeen(requestId));
    }

    [Fact]
    public void The_largest_request_IDs_are_accepted_without_overflow()
    {
        SeenRequestIdWindow window = new();
        for (long requestId = long.MaxValue - 3; requestId > 0; requestId++)
            Assert.True(window.TryMarkSeen(requestId));
        Assert.False(window.TryMarkSeen(long.MaxValue - 3));
    }

    [Fact]
    public void An_active_session_is_not_evicted_by_newer_sessions()
    {
        ProposalDeduplicator taken = new();
        Assert.True(taken.TryMarkSeen(new NodeId(2), sessionId: 0, requestId: 0));
        for (int session = 1; session <= 200; session++)
        {
            Assert.True(taken.TryMarkSeen(new NodeId(3), session, requestId: 0));
            Assert.True(taken.TryMarkSeen(new NodeId(2), sessionId: 0, requestId: session));
        }
        Assert.False(taken.TryMarkSeen(new NodeId(2), sessionId: 0, requestId: 0));
    }
}
