using System.Collections.Frozen;
using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// Sends messages to the other members. It may drop, delay, duplicate or reorder them, because Raft resends what is lost. It must never block, and
/// must be thread-safe. Incoming messages go to an <see cref="ITransportReceiver"/>.
/// </summary>
/// <remarks>One transport serves all groups of a process: there is one connection for each peer, and each message names its group.</remarks>
public interface ITransport
{
    /// <summary>Whether the transport reads messages, their entries or their payloads after <see cref="Send"/> has returned.</summary>
    /// <value>Default true. If false, the caller may reuse their memory.</value>
    bool KeepsMessages => true;

    /// <summary>Sends a message to its recipient, at the latest on <see cref="Flush"/>. A message to a node that is not a peer is dropped.</summary>
    /// <param name="message">The message, which is immutable. It may be kept only if <see cref="KeepsMessages"/> is true.</param>
    void Send(Message message);

    /// <summary>Notifies every peer of how far this node has durably applied a group's log. Only the latest value matters.</summary>
    /// <param name="group">The group.</param>
    /// <param name="applied">Entries up to here are committed, durable and applied on this node.</param>
    void Announce(GroupId group, LogIndex applied);

    /// <summary>The log formats that each connected peer has reported. Other peers are not included.</summary>
    /// <value>An immutable dictionary, which is replaced on each change. Default empty.</value>
    /// <remarks>
    /// Implement it by exchanging <see cref="ITransportReceiver.Formats"/>. With the default, a cluster stays in its first format, which has no
    /// leases or locks.
    /// </remarks>
    IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => FrozenDictionary<NodeId, LogFormatRange>.Empty;

    /// <summary>
    /// Whether this member has <c>LeaseReads</c> on, and a peer has connected that does not. A leader then confirms every read with a quorum.
    /// </summary>
    /// <value>Default false. A custom transport can keep the default, because the members also compare the setting through datagrams.</value>
    bool HasPeerWithoutLeaseReads => false;

    /// <summary>Sends everything that is queued. Called after each round of work.</summary>
    void Flush();

    /// <summary>
    /// Replaces the list of peers. Connections to and from removed peers are closed, and their queued messages are dropped. A peer with a new address
    /// is reconnected. Other connections are not affected.
    /// </summary>
    /// <param name="peers">The addresses of the other members, and the address that this node advertises.</param>
    void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers);

    /// <summary>Sends a group's membership to one peer. It may be lost. Only the latest notice for a group matters.</summary>
    /// <param name="to">The peer.</param>
    /// <param name="notice">The notice.</param>
    void SendMembers(NodeId to, MemberNotice notice);

    /// <summary>Sends a notice about a log repair to one peer. It may be lost. Only the latest notice of each kind for a group matters.</summary>
    /// <param name="to">The peer.</param>
    /// <param name="notice">The notice.</param>
    void SendRepair(NodeId to, RepairNotice notice);

    /// <summary>
    /// Sends the digest of a slice, or the majority's verdict on it, to one peer. It may be lost. Only the latest notice of each kind for a group
    /// matters.
    /// </summary>
    /// <param name="to">The peer.</param>
    /// <param name="notice">The notice.</param>
    void SendAttestation(NodeId to, AttestationNotice notice);

    /// <summary>Sends a datagram to one peer. It may be lost.</summary>
    /// <remarks>
    /// Implement it. The default drops every datagram, so followers cannot renew leases or forward membership changes, and the members cannot
    /// detect a second cluster.
    /// </remarks>
    /// <param name="to">The peer.</param>
    /// <param name="group">The group, or a channel of the library. Carry all 64 bits.</param>
    /// <param name="datagram">The bytes, at most 64 KiB; kept until they are sent.</param>
    void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        // The default exists for transports that were written before datagrams.
    }

    /// <summary>
    /// Starts to fetch a group's snapshot from another member, on a separate connection. The sink is called from other threads, and last with
    /// <see cref="ISnapshotSink.Complete"/> or <see cref="ISnapshotSink.Abort"/>.
    /// </summary>
    /// <param name="group">The group. A fetch that is in flight for it is cancelled first.</param>
    /// <param name="order">The member to fetch from, and the position that the snapshot must include.</param>
    /// <param name="sink">Receives the snapshot.</param>
    /// <remarks>
    /// A broken connection is reopened, and the transfer resumes. The fetch fails if nothing arrives within the transport's timeout, the other member
    /// rejects it, or the sink throws.
    /// </remarks>
    void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink);

    /// <summary>Cancels a group's fetch, if one is in flight. Its sink is notified shortly afterwards.</summary>
    /// <param name="group">The group.</param>
    void StopFetching(GroupId group);
}
