using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Receives what arrives from the other members. Called concurrently.</summary>
public interface ITransportReceiver
{
    /// <summary>The log formats that the receiving node supports (<see cref="TransportSetup.Formats"/>).</summary>
    /// <value>Default null: unknown.</value>
    LogFormatRange? Formats => null;

    /// <summary>
    /// Receives messages from one peer, for any groups. The task completes when the node can accept more, which applies back-pressure to the
    /// connection.
    /// </summary>
    /// <param name="messages">At least one message from the peer to this node, in order of arrival.</param>
    /// <param name="stopping">Cancelled when the transport stops.</param>
    ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping);

    /// <summary>A peer reports how far it has durably applied a group's log.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="group">The group, which may not be running on this node.</param>
    /// <param name="applied">Entries up to here are committed, durable and applied there.</param>
    void PeerApplied(NodeId peer, GroupId group, LogIndex applied);

    /// <summary>A node reports a group's membership.</summary>
    void MembersHeard(NodeId from, MemberNotice notice);

    /// <summary>A peer sent a notice about a log repair.</summary>
    void RepairHeard(NodeId from, RepairNotice notice)
    {
        // Ignoring the notice is safe, but this node then cannot help with repairs.
    }

    /// <summary>A peer sent the digest of a slice, or the majority's verdict on it.</summary>
    void AttestationHeard(NodeId from, AttestationNotice notice)
    {
        // Ignoring the notice disables state comparison.
    }

    /// <summary>A peer sent a datagram.</summary>
    void DatagramHeard(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        // Dropping is allowed, because senders repeat their datagrams.
    }

    /// <summary>A node of this cluster that is not a peer tried to connect and was rejected. It will retry, and may be accepted then.</summary>
    /// <remarks>Without this call, a member cannot hear from a leader that it does not know, as when it joins.</remarks>
    /// <param name="node">The ID that it claims.</param>
    /// <param name="address">The address that it advertises.</param>
    void Knocked(NodeId node, EndPoint address);

    /// <summary>A connection was rejected, or closed because of invalid data. Called once for each; the log has the reason.</summary>
    void ConnectionRefused()
    {
        // Optional: for metrics.
    }

    /// <summary>Messages to a peer were dropped, because it is unreachable or its queue is full.</summary>
    /// <param name="peer">The peer.</param>
    void PeerUnreachable(NodeId peer);

    /// <summary>
    /// A peer's process is probably gone: its connection has closed, and a new one was refused. If the peer is the leader, an election starts
    /// before the election timeout.
    /// </summary>
    /// <param name="peer">The peer.</param>
    /// <remarks>Call it after the peer's last message was delivered, and again for each refused connection. Never call it for a timeout.</remarks>
    void PeerGone(NodeId peer)
    {
        // Without it, failover takes an election timeout.
    }

    /// <summary>Bytes were sent to a peer.</summary>
    /// <remarks>
    /// Report all traffic here and in <see cref="Received"/>, including snapshots. The counts feed the metrics, and tell a narrow link from overload.
    /// Without them, a leader with slow links does not hand over.
    /// </remarks>
    /// <param name="peer">The peer.</param>
    /// <param name="bytes">The size including framing; at least 1.</param>
    void Sent(NodeId peer, int bytes)
    {
    }

    /// <summary>Complete frames were received from a peer. See <see cref="Sent"/>.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="bytes">The size including framing; at least 1.</param>
    void Received(NodeId peer, long bytes)
    {
    }
}
