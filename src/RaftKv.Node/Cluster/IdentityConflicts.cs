using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Decides whether two processes belong to different clusters or claim to be the same member. Used by both probes and handshakes.</summary>
internal static class IdentityConflicts
{
    public const string DuplicateAdvice = "stop one of them, or give it its own NodeId (with Peers: an empty directory)";

    /// <summary>Whether two cluster identities are known and differ. 0 is unknown.</summary>
    public static bool AreTwoClusters(long identity, long other) => identity != 0 && other != 0 && identity != other;

    /// <summary>Describes that two members belong to different clusters. The text is the same on both sides.</summary>
    public static string TwoClusters(string clusterId, (NodeId Member, long Identity) one, (NodeId Member, long Identity) other)
    {
        if (one.CompareTo(other) > 0)
            (one, other) = (other, one);
        return $"the data directories of members {one.Member} and {other.Member} belong to two different clusters with the name {clusterId} "
            + $"({one.Identity:x16} and {other.Identity:x16})";
    }

    /// <summary>Whether two different processes claim the same member ID. Each process is identified by its random run number.</summary>
    public static bool AreDuplicates((NodeId Member, long Run) one, (NodeId Member, long Run) other) =>
        one.Member == other.Member && one.Run != other.Run;
}
