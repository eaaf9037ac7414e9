using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Knows to which clusters this member's directory belongs, and tells whether another's belongs to the same. For any thread.</summary>
internal interface IMemberRegister
{
    /// <summary>That this member has a cluster, in words for a node of another name; null while its directory is empty.</summary>
    string? Holding { get; }

    /// <summary>What this member says of itself.</summary>
    /// <param name="to">To whom; nobody for whoever is there.</param>
    MemberStatement StatementTo(NodeId to);

    /// <summary>
    /// Why another member's directory is of another cluster, in a sentence that reads the same on both sides; null when nothing speaks for that.
    /// </summary>
    /// <param name="member">Who it says it is.</param>
    /// <param name="statement">What it said; null for earlier builds, which say nothing.</param>
    /// <param name="mayBeNew">Whether it may have an empty directory though it is no member: one that asks to become one.</param>
    string? Judge(NodeId member, MemberStatement? statement, bool mayBeNew = false);

    /// <summary>A member has answered this one's hello, which may show that it has a cluster.</summary>
    /// <param name="member">Who was asked.</param>
    /// <param name="statement">What its welcome said; null without one.</param>
    /// <param name="holdsCluster">Whether it refused the hello because it has a cluster.</param>
    void Answered(NodeId member, MemberStatement? statement, bool holdsCluster);

    /// <summary>Notes whether a process has accepted a connection at a member's address and has not finished the handshake.</summary>
    void SetResponseDue(NodeId member, bool isDue);

    /// <summary>A handshake has shown that another process uses this member's number.</summary>
    /// <param name="where">What is known about the other process, as part of a sentence.</param>
    void ReportDuplicate(string where);

    /// <summary>Called, on any thread, when what was judged before may be judged otherwise now.</summary>
    Action Changed { set; }
}
