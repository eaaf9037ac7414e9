namespace RaftKv.Node.Transport;

/// <summary>What a frame carries. The numbers are the wire's and are never reused.</summary>
internal enum FrameKind : byte
{
    /// <summary>The first frame of the side that connected: who it is, whom it wants, what it speaks, what the connection is for.</summary>
    Hello = 1,

    /// <summary>The answer to a hello that was accepted.</summary>
    Welcome = 2,

    /// <summary>The answer to what was not accepted; its body is a sentence. The connection closes after it.</summary>
    Refusal = 3,

    /// <summary>Messages of the protocol, of any groups.</summary>
    Messages = 4,

    /// <summary>How far the sender has applied the logs of some groups durably.</summary>
    Progress = 5,

    /// <summary>Asks for a group's state.</summary>
    SnapshotRequest = 6,

    /// <summary>The answer: what is coming, and from which offset on.</summary>
    SnapshotHead = 7,

    /// <summary>The next bytes.</summary>
    SnapshotChunk = 8,

    /// <summary>The end: length and checksum of the whole.</summary>
    SnapshotEnd = 9,

    /// <summary>The state has arrived and is no longer needed.</summary>
    SnapshotDone = 10,

    /// <summary>Who belongs to a group.</summary>
    Members = 11,

    /// <summary>Asks for a change of who belongs to a group.</summary>
    MembershipRequest = 12,

    /// <summary>The answer: what became of it, and who leads.</summary>
    MembershipAnswer = 13,

    /// <summary>Something about the mending of a damaged log, where both sides know of it.</summary>
    Repair = 14,

    /// <summary>What a member, or the majority, holds of a slice of a group's state, where both sides know of it.</summary>
    Attestation = 15,

    /// <summary>What the layer above the sender's node tells the one above the receiver's, where both sides know of it.</summary>
    Datagram = 16,

    /// <summary>To which clusters the sender's directory belongs, since it last said so, where both sides know of it.</summary>
    Statement = 17,

    /// <summary>A sign of life on a connection for messages, from either side, where both know of it. It has no body.</summary>
    Keepalive = 18,

    /// <summary>What a node says of itself in a probe.</summary>
    PeerReport = 24,

    /// <summary>A message between an operator and the layer above a node. The first one is the node's, is empty, and admits the operator.</summary>
    Operation = 25,

    /// <summary>Follows the <see cref="Refusal"/> of a handshake. Its body is one byte, a <see cref="Transport.RefusalCode"/>.</summary>
    RefusalCode = 26,
}
