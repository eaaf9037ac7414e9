using RaftKv.Raft;
using RaftKv.Testing.Backups;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>Checks that a cluster that is forced from a survivor keeps the survivor's whole log, and never issues an old revision again.</summary>
/// <remarks>
/// The action <c>force n</c> copies the disk of member n. The old cluster keeps running, like a quorum that is lost only later, so the survivor lags
/// by the rest of the run. The new clusters run after the old one has ended, which leaves the other checks of the run unaffected.
/// </remarks>
internal static class ForcedClusterChecker
{
    private const int RecoveriesPerSurvivor = 3;

    /// <summary>Recovers from a survivor several times, with different interruptions.</summary>
    /// <param name="survivor">The survivor's disk.</param>
    /// <param name="lastOldRevision">The last revision of the old cluster, and so the highest fencing token that it may have issued.</param>
    /// <param name="random">Decides the interruptions and the timing.</param>
    /// <param name="checkRestored">Further checks of the forced cluster's store.</param>
    public static void Verify(SurvivorDisk survivor, long lastOldRevision, SplittableRandom random, Func<KeyValueStore, Task> checkRestored)
    {
        if (survivor.ComputeExpectedState() is not { } expected)
            return;
        SalvageChecker.Verify(survivor, expected, random.Fork("salvage"));
        for (int recovery = 0; recovery < RecoveriesPerSurvivor; recovery++)
        {
            using ForcedSimulatedCluster forced = new(survivor, random);
            forced.ForceAndStart();
            ComparableStoreContents actual = forced.ReadContents(forced.Survivor);
            Require(actual.HasSameDataAs(expected), $"member {survivor.Member} does not have the state after entry {expected.Index} of its log");
            Require(actual.Revision > lastOldRevision, $"revision {actual.Revision} follows the old cluster's revision {lastOldRevision}");
            VerifyFencingTokens(forced, lastOldRevision);
            forced.RunUntilComplete(checkRestored(forced.Store));
            ComparableStoreContents joined = forced.ReadContents(forced.AddMember());
            actual = forced.ReadContents(forced.Survivor);
            Require(
                joined.Revision == actual.Revision && joined.HasSameDataAs(actual),
                $"the state of a new member, at revision {joined.Revision}, differs from the survivor's at revision {actual.Revision}");
        }
        VerifyGrowth(survivor, expected, random.Fork("growth"));
        survivor.Cluster.ActiveCheckers.Add(typeof(ForcedClusterChecker));
    }

    // No store is opened, so no lease expires and the data must stay as it is.
    private static void VerifyGrowth(SurvivorDisk survivor, ComparableStoreContents expected, SplittableRandom random)
    {
        using ForcedSimulatedCluster forced = new(survivor, random, grows: true);
        forced.ForceAndStart();
        SimulatedNode[] joiners = new ForcedClusterGrowth(forced.Cluster, forced.Survivor, random).GrowAndLoseSurvivor();
        (ComparableStoreContents first, ComparableStoreContents second) = (forced.ReadContents(joiners[0]), forced.ReadContents(joiners[1]));
        Require(first.Revision == second.Revision && first.HasSameDataAs(second), "the states of the new members differ");
        // The leader notes each automatic removal in the library's records.
        if (joiners.Any(static node => node.AutomaticRemovalCount > 0))
            expected = expected with { Settings = first.Settings };
        Require(first.HasSameDataAs(expected), $"the new members do not have the state after entry {expected.Index}");
    }

    private static void VerifyFencingTokens(ForcedSimulatedCluster forced, long lastOldRevision)
    {
        forced.WaitUntilSurvivorServes();
        Task read = forced.Store.GetAsync("forced", new ReadOptions { Revision = lastOldRevision }).AsTask();
        forced.Cluster.RunUntil(() => read.IsCompleted);
        Require(read.Exception?.InnerException is CompactedException, $"a read at the old cluster's revision {lastOldRevision} is not refused");
        long firstToken = TakeToken(forced, "forced/first");
        Require(firstToken > lastOldRevision, $"fencing token {firstToken} follows the old cluster's revision {lastOldRevision}");
        forced.CutPowerAndRestart();
        forced.WaitUntilSurvivorServes();
        long secondToken = TakeToken(forced, "forced/second");
        Require(secondToken > firstToken, $"fencing token {secondToken} follows token {firstToken} after a power failure");
    }

    // The lock is never released, because the power fails next or the run ends.
    private static long TakeToken(ForcedSimulatedCluster forced, string lockName) =>
        forced.RunUntilComplete(forced.Store.Locks.AcquireAsync(lockName).AsTask()).FencingToken;

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException($"Forced cluster: {violation}.");
    }
}
