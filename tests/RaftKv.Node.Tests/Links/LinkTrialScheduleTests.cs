using RaftKv.Node.Links;

namespace RaftKv.Node.Tests.Links;

/// <summary>Source: docs/internals/slow-leaders.md.</summary>
public sealed class LinkTrialScheduleTests
{
    private readonly LinkTrialSchedule _schedule = new();

    [Fact]
    public void Trials_become_rarer_while_the_links_stay_slow() => Assert.Equal([1, 3, 6, 10, 15, 21], FindTrials(25, isSlow: true));

    [Fact]
    public void A_successor_that_does_no_better_waits_twice_as_long_after_each_takeover()
    {
        _schedule.OnTakeover();
        Assert.Equal([20], FindTrials(20, isSlow: true));
        Assert.Empty(FindTrials(30, isSlow: false));
        _schedule.OnTakeover();
        Assert.Equal([40], FindTrials(40, isSlow: true));
    }

    [Fact]
    public void A_successor_that_has_done_better_tries_at_once_when_its_own_links_become_slow()
    {
        _schedule.OnTakeover();
        Assert.Empty(FindTrials(10, isSlow: false));
        Assert.Equal([1], FindTrials(1, isSlow: true));
    }

    private int[] FindTrials(int electionTimeouts, bool isSlow) => [.. Enumerable.Range(1, electionTimeouts).Where(_ => _schedule.Advance(isSlow))];
}
