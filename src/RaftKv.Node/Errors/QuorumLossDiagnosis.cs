namespace RaftKv.Diagnostics;

/// <summary>Decides whether a quorum is lost, in the same way for the log, failed requests and <c>raftkv doctor</c>.</summary>
internal static class QuorumLossDiagnosis
{
    /// <summary>The advice that is always safe.</summary>
    public const string StartMissingReplicasAdvice = "Start the missing replicas with their data directories, or repair the network.";

    public static bool IsQuorumLost(int voterCount, int availableVoterCount) => 2 * availableVoterCount <= voterCount;

    /// <summary>The advice for a permanent loss, which discards writes. The text continues a sentence.</summary>
    /// <param name="survivor">A description of the member with the newest log.</param>
    public static string RecoveryAdvice(string survivor) =>
        $"stop {survivor}, recover the cluster from it (run raftkv force-new-cluster on its directory, or start it once with raftkv serve "
        + "--force-new-cluster; in a program, StoreRecovery.ForceNewCluster), move aside the directories of all other members, including those "
        + "that only waited, and add them again. Copy the survivor's directory before you begin.";
}
