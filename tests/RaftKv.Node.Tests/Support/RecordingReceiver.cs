using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Support;

/// <summary>Keeps what a transport receives.</summary>
internal sealed class RecordingReceiver : ITransportReceiver, IUrgentReceiver
{
    private long _applied;
    private long _receivedBytes;
    private int _unreachable;

    public ConcurrentQueue<Message> Messages { get; } = new();

    public ConcurrentQueue<Message> UrgentCopies { get; } = new();

    public ConcurrentQueue<ReadOnlyMemory<byte>> Datagrams { get; } = new();

    public bool BreaksNextUrgentConnection { get; set; }

    public long ReceivedBytes => Volatile.Read(ref _receivedBytes);

    public ConcurrentQueue<MemberNotice> Notices { get; } = new();

    public ConcurrentQueue<(NodeId Node, EndPoint Address)> Knocks { get; } = new();

    public ConcurrentQueue<NodeId> Gone { get; } = new();

    /// <summary>The task that message deliveries wait for, to simulate back-pressure.</summary>
    public Task Room { get; set; } = Task.CompletedTask;

    public long Applied => Volatile.Read(ref _applied);

    public int Unreachable => Volatile.Read(ref _unreachable);

    public ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping)
    {
        Task room = Room;
        foreach (Message message in messages)
            Messages.Enqueue(message);
        return new ValueTask(room.WaitAsync(stopping));
    }

    public void ReceiveUrgentCopies(IReadOnlyList<Message> messages)
    {
        if (BreaksNextUrgentConnection)
        {
            BreaksNextUrgentConnection = false;
            throw new IOException("The test breaks this connection.");
        }
        foreach (Message message in messages)
            UrgentCopies.Enqueue(message);
    }

    public void DatagramHeard(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram) => Datagrams.Enqueue(datagram);

    public void Received(NodeId peer, long bytes) => Interlocked.Add(ref _receivedBytes, bytes);

    public void PeerApplied(NodeId peer, GroupId group, LogIndex applied) => Volatile.Write(ref _applied, applied.Value);

    public void MembersHeard(NodeId from, MemberNotice notice) => Notices.Enqueue(notice);

    public void Knocked(NodeId node, EndPoint address) => Knocks.Enqueue((node, address));

    public void PeerGone(NodeId peer) => Gone.Enqueue(peer);

    public void PeerUnreachable(NodeId peer) => Interlocked.Increment(ref _unreachable);
}
