using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Network;

/// <summary>Limits the bandwidth of a member's links, each with a bounded queue, and delays its main connections.</summary>
internal sealed class LinkBandwidthLimiter(VirtualTimeEventQueue events)
{
    private readonly Dictionary<NodeId, long> _bytesPerSecond = [];

    // An uplink has no receiver, and a downlink no sender.
    private readonly Dictionary<(NodeId From, NodeId To), long> _sharedBytesPerSecond = [];
    private readonly Dictionary<(NodeId From, NodeId To), long> _mainDelayMicros = [];
    private readonly Dictionary<(NodeId From, NodeId To), long> _busyUntilMicros = [];
    private readonly Dictionary<(NodeId From, NodeId To), long> _urgentBusyUntilMicros = [];

    /// <summary>The buffer of a router, which the main connection keeps full. The urgent connection waits in it too.</summary>
    public int SharedBufferBytes { get; set; } = 16 * 1024;

    /// <summary>A message that would queue for longer is dropped.</summary>
    public long QueueMicrosMax { get; set; } = 1_000_000;

    public bool IsLimited => _bytesPerSecond.Count + _sharedBytesPerSecond.Count + _mainDelayMicros.Count > 0;

    /// <summary>Gives each direction to each peer this rate, and a queue of its own.</summary>
    public void SetLimit(NodeId member, long bytesPerSecond) => _bytesPerSecond[member] = bytesPerSecond;

    /// <summary>Makes everything that a member sends share one rate and one queue.</summary>
    public void SetUplink(NodeId member, long bytesPerSecond) => _sharedBytesPerSecond[(member, NodeId.None)] = bytesPerSecond;

    /// <summary>Makes everything that a member receives share one rate and one queue.</summary>
    public void SetDownlink(NodeId member, long bytesPerSecond) => _sharedBytesPerSecond[(NodeId.None, member)] = bytesPerSecond;

    /// <summary>Delays a main connection, but not the urgent one beside it.</summary>
    public void SetMainDelay(NodeId from, NodeId to, long micros) => _mainDelayMicros[(from, to)] = micros;

    public void RemoveLimits()
    {
        _bytesPerSecond.Clear();
        _sharedBytesPerSecond.Clear();
        _mainDelayMicros.Clear();
    }

    /// <summary>Adds other traffic to a limited uplink until its queue is this long, as an upload does. Returns the bytes that fit.</summary>
    public long FillUplink(NodeId member, long queueMicros)
    {
        long micros = Math.Max(0, queueMicros - QueueMicros(member, NodeId.None));
        Occupy(member, NodeId.None, micros);
        return micros * _sharedBytesPerSecond[(member, NodeId.None)] / 1_000_000;
    }

    /// <summary>Returns the time to send a part of a snapshot. It has its own connection, so it queues only on a shared link.</summary>
    public long SnapshotMicros(NodeId from, NodeId to, int byteCount) => _sharedBytesPerSecond.ContainsKey(QueueOf(from, to))
        ? Occupy(from, to, TransferMicros(from, to, byteCount))
        : TransferMicros(from, to, byteCount);

    /// <summary>Returns how long a message would be held up on the main connection, in microseconds.</summary>
    public long MainDelayMicros(NodeId from, NodeId to) => IsLimited ? QueueMicros(from, to) + _mainDelayMicros.GetValueOrDefault((from, to)) : 0;

    /// <summary>Queues a message. Returns the microseconds until it has been sent, or null if the queue is full.</summary>
    public long? Enqueue(NodeId from, NodeId to, int byteCount)
    {
        long delayMicros = _mainDelayMicros.GetValueOrDefault((from, to));
        if (TransferMicros(from, to, byteCount) is not (> 0 and var transferMicros))
            return delayMicros;
        return QueueMicros(from, to) > QueueMicrosMax ? null : Occupy(from, to, transferMicros) + delayMicros;
    }

    /// <summary>As <see cref="Enqueue"/>, for the urgent connection. It gets half of the rate, and the main connection loses what it uses.</summary>
    public long? EnqueueUrgent(NodeId from, NodeId to, int byteCount)
    {
        if (TransferMicros(from, to, byteCount) is not (> 0 and var transferMicros))
            return 0;
        long ownQueueMicros = Math.Max(0, _urgentBusyUntilMicros.GetValueOrDefault((from, to)) - events.NowMicros);
        if (ownQueueMicros > 2 * TransferMicros(from, to, UrgentTraffic.QueueBytesMax))
            return null;
        long mainQueueMicros = Occupy(from, to, transferMicros) - transferMicros;
        _urgentBusyUntilMicros[(from, to)] = events.NowMicros + ownQueueMicros + (2 * transferMicros);
        return ownQueueMicros + (2 * transferMicros) + Math.Min(mainQueueMicros, TransferMicros(from, to, SharedBufferBytes));
    }

    // The time to send the given number of bytes on an idle connection.
    private long TransferMicros(NodeId from, NodeId to, int byteCount) => !IsLimited
        ? 0
        : byteCount * 1_000_000L / _sharedBytesPerSecond.GetValueOrDefault(
            QueueOf(from, to),
            Math.Min(_bytesPerSecond.GetValueOrDefault(from, long.MaxValue), _bytesPerSecond.GetValueOrDefault(to, long.MaxValue)));

    private long QueueMicros(NodeId from, NodeId to) => Math.Max(0, _busyUntilMicros.GetValueOrDefault(QueueOf(from, to)) - events.NowMicros);

    // Returns the time until the transfer ends.
    private long Occupy(NodeId from, NodeId to, long transferMicros)
    {
        long micros = QueueMicros(from, to) + transferMicros;
        _busyUntilMicros[QueueOf(from, to)] = events.NowMicros + micros;
        return micros;
    }

    private (NodeId From, NodeId To) QueueOf(NodeId from, NodeId to) =>
        _sharedBytesPerSecond.ContainsKey((from, NodeId.None)) ? (from, NodeId.None)
        : _sharedBytesPerSecond.ContainsKey((NodeId.None, to)) ? (NodeId.None, to)
        : (from, to);
}
