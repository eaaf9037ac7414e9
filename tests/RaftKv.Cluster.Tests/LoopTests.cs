namespace RaftKv.Cluster.Tests;

/// <summary>Processes that are killed and frozen at random moments and come back in the same directory, without any flag.</summary>
[Long]
public sealed class LoopTests
{
    /// <summary><c>RAFTKV_ROUNDS</c> multiplies the rounds, <c>RAFTKV_SEED</c> chooses them.</summary>
    [Fact, Slow]
    public async Task No_acknowledged_write_is_lost_or_duplicated_when_processes_are_killed_or_frozen()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Signals are sent with kill.");
        string seed = Environment.GetEnvironmentVariable("RAFTKV_SEED") ?? "1";
        int rounds = Seeds.Rounds(8);

        // More than the job gives itself: as much for each round, and for what comes before and after them.
        TimeSpan timeout = TimeSpan.FromMinutes(5 * (rounds + 3));
        SampleProgram.Outcome run = await SampleProgram.RunAsync(timeout, ["loop", "--rounds", $"{rounds}", "--seed", seed]);

        Assert.True(run.ExitCode == 0, run.Output + run.Errors);
        Assert.Contains($"{rounds} rounds, seed {seed}: ", run.Output, StringComparison.Ordinal);
        Assert.Contains("0 lost, 0 doubled", run.Output, StringComparison.Ordinal);
        Assert.Equal(rounds, run.Output.Split('\n').Count(line => line.StartsWith("round ", StringComparison.Ordinal)));
    }
}
