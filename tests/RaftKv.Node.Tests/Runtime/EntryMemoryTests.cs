using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="EntryMemory"/>: how a host divides entry memory among its groups.</summary>
public sealed class EntryMemoryTests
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
        EntryMemory memory = Of(groups);
        GroupEntryUsage[] own = new GroupEntryUsage[groups];
        for (int i = 0; i < 3 * groups; i++)
        {
            ref GroupEntryUsage group = ref own[i % groups];
            EntryLimits limits = memory.LimitsFor(in group);
            Assert.True(limits.ApplyBytes >= Math.Min(4096, Held / 8 / groups));
            memory.Report(ref group, new GroupEntryUsage(Math.Max(group.Held, limits.WindowBytes + 2 * limits.ApplyBytes), limits.UnwrittenBytes));
        }
        Assert.InRange(memory.Held, 1, Held);
        Assert.InRange(memory.Unwritten, 1, Unwritten);
    }

    [Fact]
    public void Memory_that_one_group_frees_is_available_to_another()
    {
        EntryMemory memory = Of(2);
        GroupEntryUsage one = default;
        GroupEntryUsage two = default;
        long alone = memory.LimitsFor(in two).ApplyBytes;
        memory.Report(ref one, new GroupEntryUsage(Held / 2, 0));
        EntryLimits cut = memory.LimitsFor(in two);
        Assert.True(cut.ApplyBytes < alone && memory.IsReduced(in cut));
        Assert.False(memory.HasRoom);
        memory.Report(ref one, default);
        Assert.True(memory.HasRoom);
        Assert.Equal(alone, memory.LimitsFor(in two).ApplyBytes);
    }

    [Fact]
    public void No_group_accepts_entries_while_the_unwritten_backlog_is_at_its_limit()
    {
        EntryMemory memory = Of(2);
        GroupEntryUsage one = default;
        GroupEntryUsage two = default;
        memory.Report(ref one, new GroupEntryUsage(0, Unwritten - Piece));
        Assert.True(memory.IsFull);
        Assert.Equal(0, memory.LimitsFor(in two).UnwrittenBytes);
        memory.Report(ref one, default);
        Assert.Equal((Unwritten - Piece) / 2, memory.LimitsFor(in two).UnwrittenBytes);
    }

    [Fact]
    public void A_sole_group_accepts_as_much_as_its_leader_may_have_in_flight()
    {
        EntryMemory memory = Of(1);
        Assert.Equal(Unwritten - Piece, memory.SoleGroupUnwrittenMax);
        Assert.Equal(memory.SoleGroupUnwrittenMax, memory.LimitsFor(default).UnwrittenBytes);
    }

    private static EntryMemory Of(int groups)
    {
        EntryMemory memory = new(Held, Unwritten, Piece);
        for (int i = 0; i < groups; i++)
            memory.GroupJoined();
        return memory;
    }
}
