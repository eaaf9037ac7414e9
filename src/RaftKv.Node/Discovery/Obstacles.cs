using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Says what is in a node's way: to whoever asks at once, and in the log when it lasts.</summary>
internal sealed class Obstacles(IPeerPort port)
{
    // An ordinary founding, joining or election is over by then.
    private const int QuietTicks = 30;

    // How long a conflict counts after it was last seen, and after how long it is written to the log again.
    private const int ConflictTicks = 100;
    private const int RepeatTicks = 600;

    // A restart, a rescheduled pod or a rebooted machine is back by then.
    private const int LastingLossTicks = 600;

    private long? _lostAt;
    private string _waiting = "";
    private string _told = "";
    private long _toldAt;
    private string _conflict = "";
    private long _conflictAt = Contact.Never;
    private long _conflictToldAt = Contact.Never;

    /// <summary>What is waited for and what is in conflict, in sentences; empty when nothing is.</summary>
    public string Sentences { get; private set; } = "";

    /// <summary>What is in conflict; empty when nothing is.</summary>
    public string Conflict => _conflict;

    /// <summary>The sentence for two nodes of different clusters. It reads the same on both sides.</summary>
    public static string TwoClusters(PeerReport one, PeerReport other)
    {
        (PeerReport first, PeerReport second) = one.Cluster < other.Cluster ? (one, other) : (other, one);
        return $"There are two clusters of one name, and nothing is merged: {Words.Member(first.Node, first.Address)} is of {first.Cluster:x16} "
            + $"with {first.Last.Index} entries, and {Words.Member(second.Node, second.Address)} of {second.Cluster:x16} with {second.Last.Index}; "
            + $"{Belonging.TwoClustersAdvice}.";
    }

    /// <summary>The sentence for another process with this member's number.</summary>
    public static string Duplicate(PeerReport other) => $"The replica at {other.Address} is member {other.Node} as well: a data directory was "
        + $"copied, or two stores that ran alone have met; {Belonging.DuplicateAdvice}.";

    /// <summary>The sentence for a replica that responds, but not at the address that it advertises.</summary>
    public static string Unreachable(PeerReport other) => $"Member {other.Node} advertises {other.Address} and is not reached there. If this "
        + "lasts, set Address on that replica to an address at which the others reach it.";

    /// <summary>The sentence for recorded addresses that are not used.</summary>
    public static string Withheld(IReadOnlyCollection<KeyValuePair<NodeId, string>> peers) =>
        $"It does not contact {Words.List(peers, static peer => Words.Member(peer.Key, peer.Value))}, because its own discovery (Peers) does not "
        + "lead there. Either they are down or have moved, or this data directory is a copy from another deployment, which stays separate.";

    /// <summary>What a member without a leader waits for.</summary>
    /// <param name="members">Its list of members.</param>
    /// <param name="nodes">The nodes of its cluster that answer, itself first.</param>
    /// <param name="now">The tick.</param>
    public string NoLeader(Configuration members, IReadOnlyList<PeerReport> nodes, long now)
    {
        PeerReport? leader = nodes.FirstOrDefault(static node => node.Leader == node.Node);
        NodeId[] missing = [.. members.Members().Where(member => members.IsVoter(member) && nodes.All(node => node.Node != member))];
        if (leader is not null || (IsMajority(members.Voters, missing) && IsMajority(members.VotersOutgoing, missing)))
        {
            _lostAt = null;
            return leader is null
                ? "It waits for a leader to be elected."
                : $"It waits to be reached by the leader, {Words.Member(leader.Node, leader.Address)}. {AddressAdvice(nodes[0])}";
        }

        string lost = "No majority of the voters answers; it waits for "
            + $"{Words.List(missing, member => Words.Member(member, members.AddressOf(member)))}. {QuorumLoss.StartMissing}";
        if (now - (_lostAt ??= now) < LastingLossTicks)
            return lost;
        PeerReport newest = nodes.OrderByDescending(static node => node.Last)
            .ThenByDescending(node => members.IsVoter(node.Node)).ThenBy(static node => node.Node).First();
        return $"{lost} Only if their data is lost permanently: {Words.Member(newest.Node, newest.Address)} has the newest log ({newest.Last}), so "
            + $"{QuorumLoss.Recovery("that member")} All replicas then need the new ClusterId.";
    }

    /// <summary>The advice for a node that the leader has yet to reach.</summary>
    public static string AddressAdvice(PeerReport own) => $"If the leader cannot reach this replica at {own.Address}, set Address.";

    public void Meet(string conflict, long now)
    {
        (_conflict, _conflictAt) = (conflict, now);
        if (now - _conflictToldAt < RepeatTicks)
            return;
        _conflictToldAt = now;
        port.Tell(DiscoveryEvent.Conflict, conflict);
    }

    /// <param name="waiting">What the node waits for; empty for nothing.</param>
    /// <param name="now">The tick.</param>
    public void Wait(string waiting, long now)
    {
        if (waiting.Length == 0)
            _lostAt = null;
        if (_waiting.Length == 0)
            (_told, _toldAt) = ("", now);
        _waiting = waiting;
        if (now - _conflictAt >= ConflictTicks)
            _conflict = "";
        Sentences = _conflict.Length == 0 ? waiting : $"{waiting} {_conflict}".TrimStart();
        if (waiting.Length == 0 || now - _toldAt < (waiting == _told ? RepeatTicks : QuietTicks))
            return;
        (_told, _toldAt) = (waiting, now);
        port.Tell(DiscoveryEvent.Waits, waiting);
    }

    private static bool IsMajority(ReadOnlySpan<NodeId> voters, NodeId[] missing) =>
        voters.IsEmpty || !QuorumLoss.IsLost(voters.Length, voters.ToArray().Count(voter => !missing.Contains(voter)));
}
