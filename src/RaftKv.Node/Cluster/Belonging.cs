using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>Decides whether two processes are of two clusters or claim to be one member, for probes and handshakes alike.</summary>
internal static class Belonging
{
    public const string TwoClustersAdvice =
        "back up both, decide which cluster holds the data that you need, and start the members of the other one with empty directories";

    public const string DuplicateAdvice = "stop one of them, or give it a NodeId of its own (with Peers: an empty directory)";

    /// <summary>Whether two cluster identities are known and differ. 0 is unknown.</summary>
    public static bool AreTwoClusters(long identity, long other) => identity != 0 && other != 0 && identity != other;

    /// <summary>Whether two processes, each with its member number and its random run number, claim to be the same member.</summary>
    public static bool AreDuplicates((NodeId Member, long Run) one, (NodeId Member, long Run) other) =>
        one.Member == other.Member && one.Run != other.Run;
}
