using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Network;

/// <summary>Limits the bandwidth of a member's links. Each direction to each peer has the full rate and a bounded queue.</summary>
internal sealed class LinkBandwidthLimiter(VirtualTimeEventQueue events)
{
    private readonly Dictionary<NodeId, long> _bytesPerSecond = [];
    private readonly Dictionary<(NodeId From, NodeId To), long> _busyUntilMicros = [];
    private readonly Dictionary<(NodeId From, NodeId To), long> _urgentBusyUntilMicros = [];

    /// <summary>The buffer of a router, which the main connection keeps full. The urgent connection waits in it too.</summary>
    public int SharedBufferBytes { get; set; } = 16 * 1024;

    /// <summary>A message that would queue for longer is dropped.</summary>
    public long QueueMicrosMax { get; set; } = 1_000_000;

    public bool IsLimited => _bytesPerSecond.Count > 0;

    public void SetLimit(NodeId member, long bytesPerSecond) => _bytesPerSecond[member] = bytesPerSecond;

    public void RemoveLimits() => _bytesPerSecond.Clear();

    /// <summary>Returns the time to send the given number of bytes on an idle connection, in microseconds.</summary>
    public long TransferMicros(NodeId from, NodeId to, int byteCount) => _bytesPerSecond.Count == 0
        ? 0
        : byteCount * 1_000_000L / Math.Min(
            _bytesPerSecond.GetValueOrDefault(from, long.MaxValue), _bytesPerSecond.GetValueOrDefault(to, long.MaxValue));

    /// <summary>Returns how long a message would wait for the main connection, in microseconds.</summary>
    public long QueueMicros(NodeId from, NodeId to) =>
        IsLimited ? Math.Max(0, _busyUntilMicros.GetValueOrDefault((from, to)) - events.NowMicros) : 0;

    /// <summary>Queues a message. Returns the microseconds until it has been sent, or null if the queue is full.</summary>
    public long? Enqueue(NodeId from, NodeId to, int byteCount)
    {
        if (TransferMicros(from, to, byteCount) is not (> 0 and var transferMicros))
            return 0;
        long queueDelayMicros = QueueMicros(from, to);
        if (queueDelayMicros > QueueMicrosMax)
            return null;
        _busyUntilMicros[(from, to)] = events.NowMicros + queueDelayMicros + transferMicros;
        return queueDelayMicros + transferMicros;
    }

    /// <summary>As <see cref="Enqueue"/>, for the urgent connection. It gets half of the rate, and the main connection loses what it uses.</summary>
    public long? EnqueueUrgent(NodeId from, NodeId to, int byteCount)
    {
        if (TransferMicros(from, to, byteCount) is not (> 0 and var transferMicros))
            return 0;
        long ownQueueMicros = Math.Max(0, _urgentBusyUntilMicros.GetValueOrDefault((from, to)) - events.NowMicros);
        if (ownQueueMicros > 2 * TransferMicros(from, to, UrgentTraffic.QueueBytesMax))
            return null;
        long mainQueueMicros = QueueMicros(from, to);
        _urgentBusyUntilMicros[(from, to)] = events.NowMicros + ownQueueMicros + (2 * transferMicros);
        _busyUntilMicros[(from, to)] = events.NowMicros + mainQueueMicros + transferMicros;
        return ownQueueMicros + (2 * transferMicros) + Math.Min(mainQueueMicros, TransferMicros(from, to, SharedBufferBytes));
    }
}
