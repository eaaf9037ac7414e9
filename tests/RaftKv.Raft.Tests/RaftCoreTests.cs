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

    [Fact]
    public void A_bootstrap_writes_the_first_entry_in_term_1_and_happens_only_once()
    {
        RaftCore core = new(new RaftOptions { Self = new NodeId(1) }, new() { Configuration = Configuration.Empty }, new(1));
        Assert.False(core.Bootstrap(Configuration.Empty));
        Assert.True(core.Bootstrap(Configuration.Of(1, 2)));
        Assert.False(core.Bootstrap(Configuration.Of(1, 3)));
        Assert.Equal((1, 1, Configuration.Of(1, 2)), (core.Term.Value, core.Status.Last.Index.Value, core.Status.Configuration));
    }

    [Fact]
    public void A_faulted_leader_sends_nothing_and_ignores_further_input()
    {
        Script group = new();
        group.Run("nodes 2", "elect 1");
        RaftCore core = group[1];
        core.Propose(1, default);
        core.Applied(new LogIndex(99));
        core.Limit(new EntryLimits(0, 1, 0));
        Assert.Equal(core.Protocol.Options.EntryLimits, core.Protocol.Limits);
        Assert.True(core.TakeReady() is { SendNow.IsEmpty: true, Persist: null, Events.Span: [CoreFaulted] });
    }

    [Theory]
    [InlineData(2)]
    [InlineData(4)]
    public void Only_a_voter_that_is_leaving_can_be_listed_as_a_future_learner(long member) => Assert.Throws<ArgumentException>(
        () => new Configuration(Configuration.Of(1, 2).Voters, Configuration.Of(1, 2, 3).Voters, learnersNext: [new NodeId(member)]));
}
