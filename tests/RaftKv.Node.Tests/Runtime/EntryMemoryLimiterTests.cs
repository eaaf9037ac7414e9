using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="EntryMemoryLimiter"/>: how a host divides entry memory among its groups.</summary>
public sealed class EntryMemoryLimiterTests
{
    private const long Held = 48L << 20;
    private const long Unwritten = 32L << 20;
    private const long Piece = 2L << 20;

    [Theory]
    [InlineData(1)]
    [InlineData(10)]
    [InlineData(200)]
    [InlineData(5000)]
    public void Groups_that_use_their_full_limits_stay_within_the_budget_and_each_gets_a_share(int groups)
    {
        EntryMemoryLimiter memory = Of(groups);
        GroupMemoryUsage[] own = new GroupMemoryUsage[groups];
        for (int i = 0; i < 3 * groups; i++)
        {
            ref GroupMemoryUsage group = ref own[i % groups];
            EntryLimits limits = memory.LimitsFor(in group);
            Assert.True(limits.ApplyBytes >= Math.Min(4096, Held / 8 / groups));
            memory.UpdateUsage(
                ref group, new GroupMemoryUsage(Math.Max(group.CachedBytes, limits.WindowBytes + 2 * limits.ApplyBytes), limits.UnwrittenBytes));
        }
        Assert.InRange(memory.CachedBytes, 1, Held);
        Assert.InRange(memory.UnwrittenBytes, 1, Unwritten);
    }

    [Fact]
    public void Memory_that_one_group_frees_is_available_to_another()
    {
        EntryMemoryLimiter memory = Of(2);
        GroupMemoryUsage one = default;
        GroupMemoryUsage two = default;
        long alone = memory.LimitsFor(in two).ApplyBytes;
        memory.UpdateUsage(ref one, new GroupMemoryUsage(Held / 2, 0));
        EntryLimits cut = memory.LimitsFor(in two);
        Assert.True(cut.ApplyBytes < alone && memory.IsApplyLimitReduced(in cut));
        Assert.False(memory.HasSharedCacheCapacity);
        memory.UpdateUsage(ref one, default);
        Assert.True(memory.HasSharedCacheCapacity);
        Assert.Equal(alone, memory.LimitsFor(in two).ApplyBytes);
    }

    [Fact]
    public void No_group_accepts_entries_while_the_unwritten_backlog_is_at_its_limit()
    {
        EntryMemoryLimiter memory = Of(2);
        GroupMemoryUsage one = default;
        GroupMemoryUsage two = default;
        memory.UpdateUsage(ref one, new GroupMemoryUsage(0, Unwritten - Piece));
        Assert.True(memory.IsWriteBacklogFull);
        Assert.Equal(0, memory.LimitsFor(in two).UnwrittenBytes);
        memory.UpdateUsage(ref one, default);
        Assert.Equal((Unwritten - Piece) / 2, memory.LimitsFor(in two).UnwrittenBytes);
    }

    [Fact]
    public void A_sole_group_accepts_as_much_as_its_leader_may_have_in_flight()
    {
        EntryMemoryLimiter memory = Of(1);
        Assert.Equal(Unwritten - Piece, memory.SingleGroupUnwrittenBytesMax);
        Assert.Equal(memory.SingleGroupUnwrittenBytesMax, memory.LimitsFor(default).UnwrittenBytes);
    }

    private static EntryMemoryLimiter Of(int groups)
    {
        EntryMemoryLimiter memory = new(Held, Unwritten, Piece);
        for (int i = 0; i < groups; i++)
            memory.OnGroupAdded();
        return memory;
    }
}
