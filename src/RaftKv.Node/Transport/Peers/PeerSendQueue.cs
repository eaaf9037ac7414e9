using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The send queue for one peer, with a byte budget that all peers share. A message that does not fit is dropped, and Raft resends it. Any thread may
/// add, and the thread that holds the connection takes.
/// </summary>
/// <remarks>Messages are encoded immediately into pooled buffers (portions), so the queue keeps no reference to a message.</remarks>
internal sealed class PeerSendQueue(SendQueueMemoryLimiter memoryLimiter)
{
    // A portion becomes one frame, so that a long queue does not become one huge array.
    private const int FrameTargetBytes = 256 * 1024;

    // One portion fills while another is sent.
    private const int PooledBuffersMax = 2;

    private readonly Lock _lock = new();
    private readonly SortedList<GroupId, LogIndex> _appliedIndexes = [];
    private readonly SortedSet<GroupId> _groupsWithNewAppliedIndex = [];
    private readonly SortedList<GroupId, MemberNotice> _configurationAnnouncements = [];
    private readonly List<(GroupId Group, LogIndex Applied)> _takenAppliedIndexes = [];
    private readonly Stack<OutgoingFrameBuffer> _bufferPool = new(PooledBuffersMax);
    private List<OutgoingFrameBuffer> _queuedFrames = [];
    private List<OutgoingFrameBuffer> _framesBeingSent = [];

    // A list is enough: few members have damaged logs at any time, and each has one request in flight.
    private readonly List<RepairNotice> _repairMessages = [];

    // At most one digest and one verdict for each group.
    private readonly SortedList<(GroupId Group, bool IsVerdict), AttestationNotice> _consistencyCheckMessages = [];
    private bool _areMessagesReadyToSend;
    private bool _isIdentityUpdateDue;
    private bool _isKeepaliveDue;
    private bool _isEchoDue;

    // Datagrams beyond this limit are dropped, like other traffic to a slow peer.
    private const int QueuedDatagramBytesMax = 1024 * 1024;
    private readonly List<(GroupId Group, ReadOnlyMemory<byte> Datagram)> _datagrams = [];
    private int _queuedDatagramBytes;
    private long _queuedBytes;

    // The bytes that are queued, plus those that were taken and not yet returned.
    private long _queuedAndSendingBytes;
    private bool _isClosed;

    /// <summary>The approximate size of the queued messages.</summary>
    public long QueuedBytes => Volatile.Read(ref _queuedBytes);

    /// <summary>Whether anything is queued that should be sent now.</summary>
    public bool NeedsFlush
    {
        get
        {
            lock (_lock)
            {
                return (_areMessagesReadyToSend && _queuedFrames.Count > 0) || _groupsWithNewAppliedIndex.Count > 0
                    || _configurationAnnouncements.Count > 0
                    || _repairMessages.Count > 0
                    || _consistencyCheckMessages.Count > 0 || _datagrams.Count > 0 || _isIdentityUpdateDue || _isKeepaliveDue || _isEchoDue;
            }
        }
    }

    /// <summary>Marks the queued messages as due.</summary>
    public void MarkReadyToSend()
    {
        lock (_lock)
            _areMessagesReadyToSend = true;
    }

    /// <summary>Queues a message, which is sent with the next item that is due. Returns false if the message was dropped.</summary>
    public bool TryAdd(Message message)
    {
        int encodedSize = OutgoingFrameBuffer.EncodedSize(message);
        lock (_lock)
        {
            if (_isClosed || !memoryLimiter.TryReserve(_queuedAndSendingBytes, encodedSize))
                return false;
            _queuedBytes += encodedSize;
            _queuedAndSendingBytes += encodedSize;
            // The messages that were due have been sent or dropped.
            if (_queuedFrames.Count == 0)
                _areMessagesReadyToSend = false;
            if (_queuedFrames.Count == 0 || _queuedFrames[^1].Length >= FrameTargetBytes)
                BeginFrame();
            _queuedFrames[^1].AddMessage(message);
            return true;
        }
    }

    /// <summary>Queues a group's applied index, replacing any queued value.</summary>
    public void SetAppliedIndex(GroupId group, LogIndex appliedIndex)
    {
        lock (_lock)
        {
            if (_appliedIndexes.TryGetValue(group, out LogIndex previousAppliedIndex) && previousAppliedIndex == appliedIndex)
                return;
            _appliedIndexes[group] = appliedIndex;
            _groupsWithNewAppliedIndex.Add(group);
        }
    }

    /// <summary>Queues a membership notice, replacing any queued one for the same group.</summary>
    public void SetConfigurationAnnouncement(MemberNotice message)
    {
        lock (_lock)
            _configurationAnnouncements[message.Group] = message;
    }

    /// <summary>Queues a repair message, replacing any queued one of the same kind and group.</summary>
    public void SetRepairMessage(RepairNotice message)
    {
        lock (_lock)
        {
            _repairMessages.RemoveAll(queuedMessage => queuedMessage.Group == message.Group && queuedMessage.GetType() == message.GetType());
            _repairMessages.Add(message);
        }
    }

    /// <summary>Queues a digest or verdict, replacing any queued one of the same kind and group.</summary>
    public void SetConsistencyCheckMessage(AttestationNotice message)
    {
        lock (_lock)
            _consistencyCheckMessages[(message.Group, message is VerdictNotice)] = message;
    }

    /// <summary>Queues a datagram, or drops it if the queue is full.</summary>
    public void AddDatagram(GroupId group, ReadOnlyMemory<byte> datagram)
    {
        lock (_lock)
        {
            if (_isClosed || _queuedDatagramBytes + datagram.Length > QueuedDatagramBytesMax)
                return;
            _datagrams.Add((group, datagram));
            _queuedDatagramBytes += datagram.Length;
        }
    }

    /// <summary>Takes the queued datagrams.</summary>
    public (GroupId Group, ReadOnlyMemory<byte> Datagram)[] TakeDatagrams()
    {
        lock (_lock)
        {
            if (_datagrams.Count == 0)
                return [];
            (GroupId, ReadOnlyMemory<byte>)[] datagrams = [.. _datagrams];
            _datagrams.Clear();
            _queuedDatagramBytes = 0;
            return datagrams;
        }
    }

    /// <summary>Requests that this member's updated statement be sent.</summary>
    public void RequestIdentityUpdate()
    {
        lock (_lock)
            _isIdentityUpdateDue = true;
    }

    /// <summary>Returns whether a statement was requested, and clears the request.</summary>
    public bool TakeIdentityUpdateRequest()
    {
        lock (_lock)
        {
            bool wasDue = _isIdentityUpdateDue;
            _isIdentityUpdateDue = false;
            return wasDue;
        }
    }

    /// <summary>Requests that a keepalive be sent.</summary>
    public void RequestKeepalive()
    {
        lock (_lock)
            _isKeepaliveDue = true;
    }

    /// <summary>Returns whether a keepalive was requested, and clears the request.</summary>
    public bool TakeKeepaliveRequest()
    {
        lock (_lock)
        {
            bool wasDue = _isKeepaliveDue;
            _isKeepaliveDue = false;
            return wasDue;
        }
    }

    /// <summary>Requests that an echo be sent.</summary>
    public void RequestEcho()
    {
        lock (_lock)
            _isEchoDue = true;
    }

    /// <summary>Returns whether an echo was requested, and clears the request.</summary>
    public bool TakeEchoRequest()
    {
        lock (_lock)
        {
            bool wasDue = _isEchoDue;
            _isEchoDue = false;
            return wasDue;
        }
    }

    /// <summary>Takes the queued digests and verdicts.</summary>
    public AttestationNotice[] TakeConsistencyCheckMessages()
    {
        lock (_lock)
        {
            if (_consistencyCheckMessages.Count == 0)
                return [];
            AttestationNotice[] messages = [.. _consistencyCheckMessages.Values];
            _consistencyCheckMessages.Clear();
            return messages;
        }
    }

    /// <summary>Takes the queued repair messages.</summary>
    public RepairNotice[] TakeRepairMessages()
    {
        lock (_lock)
        {
            if (_repairMessages.Count == 0)
                return [];
            RepairNotice[] repairs = [.. _repairMessages];
            _repairMessages.Clear();
            return repairs;
        }
    }

    /// <summary>
    /// Takes the messages, progress and membership notices. The messages are in open frames, which the caller must end and return. The lists are
    /// valid until the next call.
    /// </summary>
    public IReadOnlyList<OutgoingFrameBuffer> TakeForSending(
        out IReadOnlyList<(GroupId Group, LogIndex Applied)> appliedIndexes, out MemberNotice[] announcements)
    {
        lock (_lock)
        {
            _framesBeingSent.Clear();
            (_queuedFrames, _framesBeingSent) = (_framesBeingSent, _queuedFrames);
            _queuedBytes = 0;
            _takenAppliedIndexes.Clear();
            // Check the count first, because enumerating a sorted set allocates.
            if (_groupsWithNewAppliedIndex.Count > 0)
            {
                foreach (GroupId group in _groupsWithNewAppliedIndex)
                    _takenAppliedIndexes.Add((group, _appliedIndexes[group]));
                _groupsWithNewAppliedIndex.Clear();
            }
            appliedIndexes = _takenAppliedIndexes;
            announcements = [.. _configurationAnnouncements.Values];
            _configurationAnnouncements.Clear();
            return _framesBeingSent;
        }
    }

    /// <summary>Returns a portion that was sent or discarded.</summary>
    public void ReturnToPool(OutgoingFrameBuffer frame)
    {
        lock (_lock)
        {
            ReleaseMemoryBudget(frame.TotalMessageBytes);
            frame.Clear();
            if (_bufferPool.Count < PooledBuffersMax)
                _bufferPool.Push(frame);
        }
    }

    /// <summary>Queues all progress again for a new connection, because it may never have arrived.</summary>
    public void RequeueAppliedIndexes()
    {
        lock (_lock)
            _groupsWithNewAppliedIndex.UnionWith(_appliedIndexes.Keys);
    }

    /// <summary>Drops the queued messages.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _queuedFrames.Clear();
            ReleaseMemoryBudget(_queuedBytes);
            _queuedBytes = 0;
        }
    }

    /// <summary>Drops the queued messages and rejects new ones, because the node is no longer a peer.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _queuedFrames.Clear();
            ReleaseMemoryBudget(_queuedAndSendingBytes);
            _queuedBytes = 0;
            _isClosed = true;
        }
    }

    // Close has already released the budget of the portions that were taken before it.
    private void ReleaseMemoryBudget(long bytes)
    {
        if (_isClosed)
            return;
        _queuedAndSendingBytes -= bytes;
        memoryLimiter.Release(bytes);
    }

    private void BeginFrame()
    {
        if (!_bufferPool.TryPop(out OutgoingFrameBuffer? frame))
            frame = new OutgoingFrameBuffer();
        frame.BeginFrame();
        _queuedFrames.Add(frame);
    }
}
