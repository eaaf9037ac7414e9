using System.Buffers;
using System.Threading.Channels;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>The link from one member to another: a bounded queue and the task that drains it. Messages are dropped when the queue is full.</summary>
internal sealed class MemoryLink(MemoryNetwork network, MemoryTransport senderTransport, NodeId peerId)
{
    private const int QueueCapacity = 4096;

    private readonly Channel<Func<MemoryTransport, CancellationToken, ValueTask>> _queue =
        Channel.CreateBounded<Func<MemoryTransport, CancellationToken, ValueTask>>(new BoundedChannelOptions(QueueCapacity) { SingleReader = true });

    public void Send(Message message)
    {
        // Encode and decode every message, so that sender and receiver share no mutable state.
        ArrayBufferWriter<byte> encodedMessage = new();
        MessageCodec.Write(message, encodedMessage);
        if (MessageCodec.TryRead(encodedMessage.WrittenSpan, out Message? decodedMessage) != OperationStatus.Done)
            throw new TransportFaultException("An encoded message could not be decoded.");
        bool isQueued = _queue.Writer.TryWrite(
            (peerTransport, stoppingToken) => peerTransport.Receiver.ReceiveAsync([decodedMessage!], stoppingToken));
        if (!isQueued)
            senderTransport.Receiver.PeerUnreachable(peerId);
    }

    /// <summary>Queues a notice other than a Raft message. It is dropped if the queue is full.</summary>
    public void EnqueueNotification(Action<MemoryTransport> deliver) => _queue.Writer.TryWrite((peerTransport, _) =>
    {
        deliver(peerTransport);
        return ValueTask.CompletedTask;
    });

    /// <summary>Ends the task, and drops the queued messages.</summary>
    public void Close()
    {
        _queue.Writer.TryComplete();
        while (_queue.Reader.TryRead(out _))
        {
            // The message is dropped.
        }
    }

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        try
        {
            await foreach (Func<MemoryTransport, CancellationToken, ValueTask> deliver
                in _queue.Reader.ReadAllAsync(stoppingToken).ConfigureAwait(false))
            {
                if (network.FindReachable(senderTransport.Self, peerId) is { } peerTransport)
                {
                    await deliver(peerTransport, stoppingToken).ConfigureAwait(false);
                    continue;
                }
                network.Knock(senderTransport, peerId);
                senderTransport.Receiver.PeerUnreachable(peerId);
            }
        }
        catch (OperationCanceledException)
        {
            // The sender is stopping.
        }
    }
}
