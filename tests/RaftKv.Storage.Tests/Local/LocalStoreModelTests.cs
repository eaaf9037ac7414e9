using RaftKv.Testing.Stores;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Random commits and reads agree with a model, whatever happens to the disk and the process.</summary>
public sealed class LocalStoreModelTests
{
    [Fact]
    public void Commits_ranges_and_snapshots_agree_with_the_model()
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(15); seed++)
            new LocalStoreStory(seed).RunWithoutFaults(lives: 3, stepsPerLife: 60);
    }

    [Fact]
    public void After_any_fault_acknowledged_commits_exist_and_rejected_commits_do_not()
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(30); seed++)
        {
            string? violation = LocalStoreStory.Run(seed);
            Assert.True(violation is null, $"seed {seed}: {violation}");
        }
    }

    [Long, Slow]
    [Fact]
    public void Every_crash_state_has_all_acknowledged_commits_and_no_partial_commit()
    {
        long states = 0;
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.Rounds(2); seed++)
            states += new LocalStoreStory(seed).ExploreCrashStates(steps: 40, statesMax: 12);
        Assert.True(states > 2000, $"only {states} states");
    }
}
