using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Tracks which clusters this member's directory belongs to, and checks whether another member's belongs to the same. Thread-safe.</summary>
internal interface IClusterIdentityTracker
{
    /// <summary>
    /// The message that tells a node with another cluster name that this member already has a cluster's data. Null while the directory is empty.
    /// </summary>
    string? ExistingClusterMessage { get; }

    /// <summary>Whether a group has a committed identity. Without one, no member is found to belong to a different cluster.</summary>
    bool HasClusterIdentity { get; }

    /// <summary>Returns this member's statement.</summary>
    /// <param name="to">The receiver, or no node if it is unknown.</param>
    MemberIdentityInfo GetOwnIdentityToSend(NodeId to);

    /// <summary>
    /// Returns why another member's directory belongs to a different cluster, in a sentence that is the same on both sides. Returns null if there is
    /// no evidence of that.
    /// </summary>
    /// <param name="member">The ID that the other member claims.</param>
    /// <param name="identityInfo">Its statement, or null if it sent none.</param>
    /// <param name="allowsEmptyNonMember">Whether a non-member with an empty directory is acceptable, because it is asking to join.</param>
    string? FindClusterMismatch(NodeId member, MemberIdentityInfo? identityInfo, bool allowsEmptyNonMember = false);

    /// <summary>Records a member's response to this member's hello, which may show that it has a cluster's data.</summary>
    /// <param name="member">The member that was dialed.</param>
    /// <param name="identityInfo">The statement in its welcome, or null if there was none.</param>
    /// <param name="hasCluster">Whether it refused the hello because it has a cluster.</param>
    void RecordHandshakeResponse(NodeId member, MemberIdentityInfo? identityInfo, bool hasCluster);

    /// <summary>Records the statement of a node that dials this member in order to send it messages, and so has it in its list of members.</summary>
    void RecordHello(MemberIdentityInfo? identityInfo);

    /// <summary>Records the <see cref="SplitBrainCheckSupport"/> in a statement that has just arrived, or that a member sends no statement.</summary>
    void RecordOriginsDigest(NodeId member, MemberIdentityInfo? identityInfo);

    /// <summary>Records that nothing listens at a member's address, so that no start waits for its answer.</summary>
    void RecordClosedPort(NodeId member);

    /// <summary>Notes whether a process has accepted a connection at a member's address and has not finished the handshake.</summary>
    void SetHandshakePending(NodeId member, bool isPending);

    /// <summary>Reports that a handshake has revealed another process with this member's ID.</summary>
    /// <param name="details">What is known about the other process, as part of a sentence.</param>
    void ReportDuplicateMemberId(string details);

    /// <summary>Called, on any thread, when this member's statement has changed, so that peers must be checked again.</summary>
    Action OnIdentityChanged { set; }
}
