namespace RaftKv.Diagnostics;

/// <summary>Decides whether a quorum is lost, in the same way for the log, failed requests and <c>raftkv doctor</c>.</summary>
internal static class QuorumLossDiagnosis
{
    /// <summary>The advice that is always safe.</summary>
    public const string StartMissingReplicasAdvice = "Start the missing replicas with their data directories, or repair the network.";

    public static bool IsQuorumLost(int voterCount, int availableVoterCount) => 2 * availableVoterCount <= voterCount;

    /// <summary>The advice for a permanent loss, which discards writes. The text continues a sentence.</summary>
    /// <param name="survivor">A description of the member with the newest log.</param>
    /// <param name="sharesHost">Whether the group runs in a <c>NodeHost</c>.</param>
    public static string RecoveryAdvice(string survivor, bool sharesHost = false) =>
        sharesHost ? GroupRecoveryAdvice(survivor) : ClusterRecoveryAdvice(survivor);

    private static string GroupRecoveryAdvice(string survivor) =>
        $"stop the host of {survivor}, copy its data directory, and start the host again. Run raftkv force-new-cluster on the copy, open the copy "
        + "with a NodeHost that has no network, and propose this group's data to a new group with a new ID. Then forget this group on all hosts. "
        + "Never force the host's own directory, because that would also split its healthy groups from their other members.";

    private static string ClusterRecoveryAdvice(string survivor) =>
        $"stop {survivor}, recover the cluster from it (run raftkv force-new-cluster on its directory, or start it once with raftkv serve "
        + "--force-new-cluster; in a program, StoreRecovery.ForceNewCluster), move aside the directories of all other members, including those "
        + "that only waited, and add them again. Copy the survivor's directory before you begin.";
}
