using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Links;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Workers;

/// <summary>Posts what the transport receives to the loop.</summary>
internal sealed class TransportToLoopAdapter(
    NodeEventLoop loop, Action<NodeId, EndPoint> onNonPeerConnected, NodeMetrics metrics, LinkMonitor links, Func<GroupId, IHostedGroup?> findGroup)
    : ITransportReceiver, IUrgentReceiver
{
    public LogFormatRange? Formats { get; init; }

    public Action<NodeId>? OnPeerUnreachable { get; init; }

    public ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping)
    {
        ValueTask postTask = loop.PostAsync(messages);
        return postTask.IsCompletedSuccessfully ? postTask : new ValueTask(postTask.AsTaskInPlace().OrCanceled(stopping));
    }

    public void ReceiveUrgentCopies(IReadOnlyList<Message> messages) => loop.PostUrgentCopies(messages);

    public void PeerApplied(NodeId peer, GroupId group, LogIndex applied) => loop.Post(group, new PeerAppliedInput(peer, applied));

    public void MembersHeard(NodeId from, MemberNotice notice) => loop.Post(notice.Group, new MembersHeardInput(from, notice));

    public void RepairHeard(NodeId from, RepairNotice notice) => loop.Post(notice.Group, new RepairHeardInput(from, notice));

    public void AttestationHeard(NodeId from, AttestationNotice notice) => loop.Post(notice.Group, new AttestationHeardInput(from, notice));

    public void DatagramHeard(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (LinkDatagram.IsLinkDatagram(group, datagram.Span))
            links.Receive(from, datagram.Span);
        else if (ReportChannel.FindGroup(group) is { } reportGroup)
            loop.Post(reportGroup, new ReportHeardInput(from, datagram));
        else
            findGroup(group)?.DatagramReceived?.Invoke(from, datagram);
    }

    public void Knocked(NodeId node, EndPoint address) => onNonPeerConnected(node, address);

    public void ConnectionRefused() => metrics.RecordRefusedConnection();

    public void Sent(NodeId peer, int bytes)
    {
        links.CountBytes(bytes);
        metrics.RecordBytesSent(peer, bytes);
    }

    public void Received(NodeId peer, long bytes)
    {
        links.CountBytes(bytes);
        metrics.RecordBytesReceived(peer, bytes);
    }

    public void PeerGone(NodeId peer) => loop.PostToAll(new PeerGoneInput(peer));

    public void PeerUnreachable(NodeId peer)
    {
        metrics.RecordMessageDrop(peer);
        OnPeerUnreachable?.Invoke(peer);
        loop.PostToAll(new PeerUnreachableInput(peer));
    }
}
