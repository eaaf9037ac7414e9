namespace RaftKv.Node.Transport;

/// <summary>The kind of a frame. The numbers are part of the wire format and are never reused.</summary>
internal enum FrameKind : byte
{
    /// <summary>The dialer's first frame: its ID, the intended receiver, its supported versions, and the connection's purpose.</summary>
    Hello = 1,

    /// <summary>The response to an accepted hello.</summary>
    Welcome = 2,

    /// <summary>A rejection, with the reason as text. The connection closes after it.</summary>
    Refusal = 3,

    /// <summary>Raft messages for any groups.</summary>
    Messages = 4,

    /// <summary>How far the sender has durably applied the logs of some groups.</summary>
    AppliedIndexes = 5,

    /// <summary>Requests a group's snapshot.</summary>
    SnapshotRequest = 6,

    /// <summary>The response: the snapshot's metadata and the starting offset.</summary>
    SnapshotHeader = 7,

    /// <summary>The next bytes of the snapshot.</summary>
    SnapshotChunk = 8,

    /// <summary>The end of the snapshot, with its total length and checksum.</summary>
    SnapshotEnd = 9,

    /// <summary>Confirms that the snapshot has arrived, so that the sender can close it.</summary>
    SnapshotAcknowledgement = 10,

    /// <summary>A group's configuration.</summary>
    ConfigurationAnnouncement = 11,

    /// <summary>Requests a membership change.</summary>
    MembershipRequest = 12,

    /// <summary>The response: the outcome and the leader.</summary>
    MembershipResponse = 13,

    /// <summary>A log repair message.</summary>
    Repair = 14,

    /// <summary>A member's or the majority's digest of a slice of a group's state.</summary>
    ConsistencyCheck = 15,

    /// <summary>A datagram between the layers above two nodes.</summary>
    Datagram = 16,

    /// <summary>An update of the clusters that the sender's directory belongs to.</summary>
    IdentityUpdate = 17,

    /// <summary>An empty keepalive, in either direction of a message connection.</summary>
    Keepalive = 18,

    /// <summary>An empty frame that the acceptor of a main connection sends back at once. Sent only if it accepts an urgent connection.</summary>
    Echo = 19,

    /// <summary>A node's report in a discovery probe.</summary>
    DiscoveryReport = 24,

    /// <summary>A message between an operator and the layer above a node. The node first sends an empty one to admit the operator.</summary>
    OperatorMessage = 25,

    /// <summary>Follows the <see cref="Refusal"/> of a handshake. Its body is one byte, a <see cref="Transport.HandshakeRefusalCode"/>.</summary>
    RefusalCode = 26,
}
