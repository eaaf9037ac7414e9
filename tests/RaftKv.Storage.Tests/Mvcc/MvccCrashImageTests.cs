using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Every possible crash state opens without repair, and equals the last completed checkpoint or the checkpoint in progress.</summary>
/// <remarks>RAFTKV_ROUNDS multiplies the number of seeds; default 1. The number of states visited is in the test's output.</remarks>
public class MvccCrashImageTests(ITestOutputHelper output)
{
    [Long]
    [Fact]
    public void Every_crash_state_equals_the_last_or_the_running_checkpoint()
        => ExploreSeeds(firstSeed: 0, seeds: 2, new CrashRunShape(Steps: 24, Keys: 40, ValueBytesMax: 60, StatesMax: 32), statesMin: 3000);

    [Long]
    [Fact]
    public void Every_crash_state_with_large_values_equals_the_last_or_the_running_checkpoint()
        => ExploreSeeds(firstSeed: 100, seeds: 2, new CrashRunShape(Steps: 16, Keys: 25, ValueBytesMax: 250, StatesMax: 24),
            statesMin: 2000);

    [Long]
    [Fact]
    public void Every_crash_state_while_the_file_shrinks_equals_the_last_or_the_running_checkpoint()
        => ExploreSeeds(firstSeed: 200, seeds: 2, new CrashRunShape(Steps: 10, Keys: 50, ValueBytesMax: 120, StatesMax: 24, Empties: true),
            statesMin: 1000);

    [Long]
    [Fact]
    public void Every_crash_state_while_a_full_disk_is_cleared_equals_the_last_or_the_running_checkpoint()
        => ExploreSeeds(firstSeed: 300, seeds: 2, new CrashRunShape(Steps: 8, Keys: 50, ValueBytesMax: 120, StatesMax: 24, Fills: true),
            statesMin: 1000);

    private void ExploreSeeds(ulong firstSeed, int seeds, CrashRunShape shape, long statesMin)
    {
        long states = 0;
        long moments = 0;
        long complete = 0;
        for (ulong seed = firstSeed; seed < firstSeed + (ulong)Seeds.Rounds(seeds); seed++)
        {
            var run = new CrashRun(seed, shape);
            CrashExplorer explorer = run.Explore();
            states += explorer.States;
            moments += explorer.Moments;
            complete += explorer.MomentsComplete;
        }
        output.WriteLine($"{states} states at {moments} moments, all combinations at {complete} of them");
        Assert.True(states >= statesMin, $"only {states} states");
    }
}
