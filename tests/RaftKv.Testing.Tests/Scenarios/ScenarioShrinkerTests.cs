using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>A failing story is made short.</summary>
public sealed class ScenarioShrinkerTests
{
    private static readonly Simulation Store = new(() => new KeyValueWorkload());

    [Long, Slow]
    [Fact]
    public void Shrinking_keeps_only_the_steps_that_cause_the_failure()
    {
        Requires.BackupEncryption();
        Scenario drawn = Store.Scenario(3);
        ScenarioStep culprit = new(drawn.RunMicros / 2, "crush 2");
        Scenario failing = drawn.With([.. drawn.Steps.Append(culprit).OrderBy(step => step.AtMicros)]);

        Scenario story = Store.Shrink(failing, runsMax: 100);

        Assert.Equal([culprit], story.Steps);
        Assert.Equal(culprit.AtMicros + 1, story.RunMicros);
    }

    [Long]
    [Fact]
    public void Shrinking_returns_a_passing_scenario_unchanged()
    {
        Scenario drawn = Store.Scenario(3);

        Assert.Same(drawn, Store.Shrink(drawn));
    }
}
