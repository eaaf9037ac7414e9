using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Decides whether two processes belong to different clusters or claim to be the same member. Used by both probes and handshakes.</summary>
internal static class IdentityConflictDetector
{
    public const string DuplicateMemberAdvice = "stop one of them, or give it its own NodeId (with Peers: an empty directory)";

    /// <summary>Whether two cluster identities are known and differ. 0 is unknown.</summary>
    public static bool AreDifferentClusters(long identity, long otherIdentity) => identity != 0 && otherIdentity != 0 && identity != otherIdentity;

    /// <summary>Describes that two members belong to different clusters. The text is the same on both sides.</summary>
    public static string DescribeClusterMismatch(string clusterId, (NodeId Member, long Identity) first, (NodeId Member, long Identity) second)
    {
        if (first.CompareTo(second) > 0)
            (first, second) = (second, first);
        return $"the data directories of members {first.Member} and {second.Member} belong to two different clusters with the name {clusterId} "
            + $"({first.Identity:x16} and {second.Identity:x16})";
    }

    /// <summary>Whether two different processes claim the same member ID. Each process is identified by its random run number.</summary>
    public static bool ClaimSameMemberId((NodeId Member, long Run) first, (NodeId Member, long Run) second) =>
        first.Member == second.Member && first.Run != second.Run;
}
