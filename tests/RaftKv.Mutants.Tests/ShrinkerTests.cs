using RaftKv.Raft.Tests.Schedules;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Mutants.Tests;

/// <summary>A schedule that breaks a claim becomes a short trace that breaks the same claim.</summary>
public sealed class ShrinkerTests
{
    [Theory]
    [InlineData("CommitOldTermByCounting", 30)]
    [InlineData("VoteTwice", 10)]
    [InlineData("ForgetVoteOnRestart", 20)]
    [InlineData("CountAmnesiac", 20)]
    public void A_failing_schedule_shrinks_to_a_short_trace_that_fails_only_with_the_bug(string name, int commandsMax)
    {
        string text = "";
        IReadOnlyList<string> few = ActiveMutant.With(name, () =>
        {
            (_, IReadOnlyList<string> commands, Failure found) = FirstFailure();
            // The result must not depend on the machine's speed. The number of commands still bounds the work.
            IReadOnlyList<string> shrunk = ShrunkTrace.Shrink(commands, TimeSpan.MaxValue);
            text = ShrunkTrace.Text($"Mutant {name}", found.Claim, shrunk);
            TestContext.Current.TestOutputHelper?.WriteLine($"{commands.Count} commands shrunk to {shrunk.Count}\n{text}");
            Assert.Equal(found.Claim, Failure.Of(shrunk)?.Claim);
            Assert.Equal(found.Claim, Assert.Throws<ClaimViolatedException>(() => TraceRunner.Replay(text)).Claim);
            return shrunk;
        });

        Assert.InRange(few.Count, 2, commandsMax);
        Assert.Null(Failure.Of(few));
        string recorded = TraceRunner.Replay(text);
        Assert.Equal(recorded, TraceRunner.Replay(recorded));
    }

    [Fact]
    public void A_failing_schedule_writes_a_trace_file_and_reports_its_path()
    {
        const string mutant = "VoteBeforeDurable";
        ulong seed = ActiveMutant.With(mutant, FirstFailure).Seed;
        Exception failed = Assert.Throws<InvalidOperationException>(() => ActiveMutant.With(mutant, () => ShrunkTrace.Run(seed)));
        string text = File.ReadAllText(failed.Message.Split("AS A TRACE: ")[1]);

        Assert.StartsWith($"# Seed {seed} of the random schedules, shrunk. The last command broke: ", text, StringComparison.Ordinal);
        Assert.Throws<ClaimViolatedException>(() => ActiveMutant.With(mutant, () => TraceRunner.Replay(text)));
    }

    private static (ulong Seed, IReadOnlyList<string> Commands, Failure Failure) FirstFailure()
    {
        for (ulong seed = 1; seed <= 1500; seed++)
        {
            Schedule schedule = new(seed);
            try
            {
                schedule.Run();
            }
            catch (ClaimViolatedException violated)
            {
                return (seed, schedule.Commands, new Failure(violated.Claim, schedule.Commands.Count - 1));
            }
        }
        throw new InvalidOperationException("no schedule fails");
    }
}
