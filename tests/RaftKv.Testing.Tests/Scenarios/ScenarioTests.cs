using RaftKv.Simulator;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>Scenarios as text, and those of failures that were found once: each must pass since.</summary>
public sealed class ScenarioTests
{
    private static readonly Simulation Store = StoreSimulation.Runner;

    private static readonly string[] LongScenarios =
    [
        "a_cluster_is_forced_from_a_lagging_survivor",
        "a_full_disk_between_two_backup_files",
        "a_leader_with_a_full_disk_drops_the_history_that_a_read_needs",
        "a_lease_ends_under_a_format_that_forgets_it",
        "a_verdict_arrives_while_a_diverged_state_is_replaced",
        "a_steady_flood_keeps_the_link_busy",
        "a_watched_member_exits_before_its_final_backup_ends",
        "the_quorum_needs_a_slow_follower_that_installs_a_snapshot",
    ];

    public static TheoryData<string> Found =>
    [
        .. Directory.EnumerateFiles(Path.Combine(AppContext.BaseDirectory, "Scenarios"), "*.txt")
            .Select(Path.GetFileNameWithoutExtension).OfType<string>().Order(StringComparer.Ordinal)
            .Select(static name => LongAttribute.Row(name, LongScenarios.Contains(name))),
    ];

    [Theory, Slow]
    [MemberData(nameof(Found))]
    public void A_recorded_regression_scenario_passes(string name)
    {
        string text = File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "Scenarios", name + ".txt"));

        Assert.Null(Store.Run(Scenario.Parse(text)).Failure);
    }

    [Fact]
    public void A_scenario_round_trips_through_its_text()
    {
        Scenario drawn = Store.Scenario(7);

        Assert.Equal(drawn.ToString(), Scenario.Parse(drawn.ToString()).ToString());
    }

    [Long]
    [Fact]
    public void A_generated_scenario_and_its_parsed_text_produce_the_same_trace() =>
        Assert.Equal(Store.Run(9).TraceHash, Store.Run(Scenario.Parse(Store.Scenario(9).ToString())).TraceHash);

    [Theory]
    [InlineData("seed 1", "Line 1: a scenario must begin with")]
    [InlineData("raftkv-scenario 1\nat noon crash 1", "Line 2: 'at noon crash 1' is neither")]
    [InlineData("raftkv-scenario 1\nseed 1\nrun 5", "'members' is missing")]
    public void A_malformed_scenario_is_rejected(string text, string message) =>
        Assert.Contains(message, Assert.Throws<FormatException>(() => Scenario.Parse(text)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("crash leader")]
    [InlineData("crash  2")]
    [InlineData("part 4")]
    [InlineData("part 6")]
    [InlineData("do c1 leader put k v")]
    public void A_progress_scenario_finds_the_member_that_a_step_affects(string step)
    {
        Scenario scenario = Scenario.Parse($"raftkv-scenario 1\nseed 1\nmembers 3\nrun 4000000\nprogress 1\nat 3000000 {step}\n");

        Assert.Null(Store.Run(scenario).Failure);
    }

    [Fact]
    public void An_unknown_fault_fails_the_run_and_is_named_in_the_error()
    {
        Scenario scenario = Scenario.Parse("raftkv-scenario 1\nseed 1\nmembers 3\nrun 1000\nat 5 crush 1\n");

        Assert.Contains("'crush 1' is not a valid fault", Store.Run(scenario).Failure, StringComparison.Ordinal);
    }
}
