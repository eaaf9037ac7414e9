using RaftKv.Raft.Membership;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests;

/// <summary>The core rejects invalid settings, and reports its own failures without throwing.</summary>
public sealed class RaftCoreTests
{
    [Theory]
    [InlineData(nameof(RaftOptions.ElectionTicks), 2)]
    [InlineData(nameof(RaftOptions.HeartbeatTicks), 1)]
    [InlineData(nameof(RaftOptions.MessageBytesMax), 1)]
    [InlineData(nameof(RaftOptions.InflightMessagesMax), 1)]
    [InlineData(nameof(RaftOptions.InflightBytesMax), 1)]
    [InlineData(nameof(RaftOptions.UncommittedBytesMax), 1)]
    [InlineData(nameof(RaftOptions.EntryBytesMax), 1)]
    [InlineData(nameof(RaftOptions.ApplyBytesMax), 1)]
    [InlineData(nameof(RaftOptions.SnapshotTicks), 1)]
    [InlineData(nameof(RaftOptions.PendingReadsMax), 1)]
    [InlineData(nameof(RaftOptions.ForwardedProposalsMax), 1)]
    [InlineData(nameof(RaftOptions.TermLeapMax), 1)]
    [InlineData(nameof(RaftOptions.ElectionDelayTicks), 0)]
    [InlineData(nameof(RaftOptions.QuiesceTicks), 0)]
    [InlineData(nameof(RaftOptions.LeaseDriftTicks), 0)]
    [InlineData(nameof(RaftOptions.EntryWindowBytes), 0)]
    public void An_option_is_rejected_below_its_minimum(string name, int minimum)
    {
        RaftOptions options = new() { Self = new NodeId(1) };
        typeof(RaftOptions).GetProperty(name)!.SetValue(options, minimum);
        options.Validate();
        typeof(RaftOptions).GetProperty(name)!.SetValue(options, minimum - 1);
        Assert.Throws<ArgumentOutOfRangeException>(name, () => new RaftCore(options, new() { Configuration = Configuration.Of(1) }, new(1)));
    }

    [Theory]
    [InlineData(-1, 1, 0)]
    [InlineData(0, 0, 0)]
    [InlineData(0, 1, -1)]
    public void A_memory_limit_is_rejected_below_its_minimum(long window, long apply, long unwritten)
    {
        Script group = new();
        group.Run("nodes 1");
        Assert.Throws<ArgumentOutOfRangeException>(() => group[1].Limit(new EntryLimits(window, apply, unwritten)));
    }

    [Fact]
    public void An_invariant_that_breaks_during_a_tick_faults_the_core()
    {
        RaftRestore lastTerm = new() { Configuration = Configuration.Of(1), HardState = new(new Term(long.MaxValue), NodeId.None, default) };
        RaftCore core = new(new RaftOptions { Self = new NodeId(1) }, lastTerm, new(1));
        for (int tick = 0; tick < 20; tick++)
            core.Tick();
        Assert.IsType<CoreFaulted>(Assert.Single(core.TakeReady().Events.ToArray()));
    }
}
