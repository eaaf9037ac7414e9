using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>
/// Runs random schedules on whole groups (Raft figure 3, thesis 3.6). The invariants must always hold, and a healed group must make progress.
/// </summary>
public sealed class ScheduleTests
{
    [Fact]
    public void A_few_random_schedules_keep_every_invariant() =>
        Rounds.ForSeeds(500, nameof(A_few_random_schedules_keep_every_invariant), static seed => ShrunkTrace.Run(seed));

    [Long]
    [Fact]
    public void Random_schedules_keep_every_invariant_and_make_progress_once_healed()
    {
        long elections = 0;
        long commits = 0;
        long configurations = 0;
        long snapshots = 0;
        long wipes = 0;
        long formats = 0;
        long followerCommits = 0;
        Rounds.ForSeeds(2000, nameof(Random_schedules_keep_every_invariant_and_make_progress_once_healed), seed =>
        {
            Schedule schedule = ShrunkTrace.Run(seed);
            elections += schedule.Claims.ElectionCount;
            commits += schedule.Claims.CommittedMax.Value;
            configurations += schedule.Claims.ConfigurationCount;
            snapshots += schedule.SnapshotCount;
            wipes += schedule.WipeCount;
            formats += schedule.Claims.FormatCount;
            followerCommits += schedule.Claims.FollowerCommitCount;
        });
        if (Rounds.IsReplay)
            return;
        // A run in which nothing happens proves nothing.
        string seen = $"{elections} elections, {commits} commits, {configurations} configurations, {snapshots} snapshots, {wipes} wipes, "
            + $"{formats} formats, {followerCommits} commits by followers";
        Assert.True(
            elections > 2000 && commits > 20_000 && configurations > 500 && snapshots > 50 && wipes > 0 && formats > 20
                && followerCommits > 20, seen);
    }
}
