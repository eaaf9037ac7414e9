using System.Buffers;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Reads one peer's frames after the handshake, and delivers the messages of each read as one batch.</summary>
internal sealed class PeerReceiver(
    TcpTransportOptions options, NodeId peer, PeerConnection connection, ITransportReceiver receiver, MainConnectionMonitor? monitor)
{
    private const int RetainedCapacityMax = 1024 * 1024;

    // Fewer bytes than this do not count as progress on a frame.
    private const int PartialFrameProgressBytesMin = 32 * 1024;

    private readonly List<(GroupId Group, LogIndex Applied)> _appliedIndexes = [];
    private readonly PeerFrameHandler _frames = new(options, peer, connection);
    private byte[] _decompressionBuffer = [];

    /// <summary>
    /// Runs until the connection ends. Returns <see cref="FrameReadStatus.NeedMore"/> if the peer closed it, and otherwise the error.
    /// </summary>
    public FrameReadStatus Run(CancellationToken stopping)
    {
        // Without a deadline, a frame with a corrupted length or lost bytes would swallow everything that follows it.
        using ConnectionDeadlineTimer frameDeadlineTimer = new(
            options.Clock, connection, options.FrameTimeout, "a frame did not arrive completely in time");
        KeepaliveMonitor keepaliveMonitor = new(connection, options.SilenceTimeout, () => SendEmptyFrame(FrameKind.Keepalive));
        connection.SetReceivePollCallback(() =>
        {
            if (connection.TimeSinceLastReceive == TimeSpan.Zero)
                monitor?.OnBytesDelivered(ConnectionTime.Now);
            keepaliveMonitor.CloseIfIdleOrSendKeepalive();
        });
        long unreadBytesAtTimerStart = 0;
        do
        {
            ReadOnlySequence<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes;
            long lengthBeforeParsing = unreadBytes.Length;
            List<Message> messages = [];
            FrameReadStatus status = ReadFrames(ref unreadBytes, messages);
            long remainingBytes = unreadBytes.Length;
            if (remainingBytes < lengthBeforeParsing)
                receiver.Received(peer, lengthBeforeParsing - remainingBytes);
            connection.ReceiveBuffer.Consume(lengthBeforeParsing - remainingBytes);
            if (_decompressionBuffer.Length > RetainedCapacityMax)
                _decompressionBuffer = [];
            // Stop the deadline: local processing does not count against it, and the next frame gets its own.
            if (remainingBytes < lengthBeforeParsing && frameDeadlineTimer.IsRunning)
                frameDeadlineTimer.Stop();
            if (messages.Count > 0)
                Deliver(messages, keepaliveMonitor, stopping);
            if (status != FrameReadStatus.NeedMore)
                return status;
            if (remainingBytes > 0 && (!frameDeadlineTimer.IsRunning || HasPartialFrameProgressed(unreadBytesAtTimerStart)))
            {
                frameDeadlineTimer.Start();
                unreadBytesAtTimerStart = remainingBytes;
            }
        }
        while (connection.TryReceiveMoreBytes());
        return FrameReadStatus.NeedMore;
    }

    // Bytes that contain frame headers are not progress: a frame with a damaged length is swallowing later frames, and heartbeats could feed it for
    // hours.
    private bool HasPartialFrameProgressed(long unreadBytesAtTimerStart)
    {
        ReadOnlySpan<byte> newBytes = connection.ReceiveBuffer.UnreadBytes.FirstSpan[(int)unreadBytesAtTimerStart..];
        return newBytes.Length >= PartialFrameProgressBytesMin && !PeerFrameCodec.ContainsHeader(newBytes, connection.Format);
    }

    // Keep sending keepalives during back-pressure, so that the peer sees this member as slow and not as dead.
    private void Deliver(List<Message> messages, KeepaliveMonitor keepaliveMonitor, CancellationToken stopping)
    {
        Task deliveryTask = receiver.ReceiveAsync(messages, stopping).AsTaskInPlace();
        while (!deliveryTask.IsCompleted && Task.WaitAny([deliveryTask], ConnectionStream.PollTimeout) < 0)
            keepaliveMonitor.SendIfDue();
        deliveryTask.GetAwaiter().GetResult();
    }

    private void SendEmptyFrame(FrameKind kind)
    {
        Span<byte> frame = stackalloc byte[PeerFrameCodec.HeaderBytes];
        PeerFrameCodec.WriteHeader(frame, kind, connection.Format);
        // Close the connection if the socket is full. A live peer reads continuously, so this one has gone.
        if (connection.TrySend(frame) < frame.Length)
            connection.Close("it does not read from the connection");
    }

    // Reads all complete frames. Returns NeedMore, or the error.
    private FrameReadStatus ReadFrames(ref ReadOnlySequence<byte> buffer, List<Message> messages)
    {
        while (true)
        {
            FrameReadStatus status =
                PeerFrameCodec.TryRead(ref buffer, connection.Format, options.BodyBytesMax, out FrameKind kind, out ReadOnlySequence<byte> body);
            if (status == FrameReadStatus.Done && !TryHandleFrame(kind, body.FirstSpan, messages))
                status = FrameReadStatus.Malformed;
            if (status != FrameReadStatus.Done)
                return status;
        }
    }

    private bool TryHandleFrame(FrameKind kind, ReadOnlySpan<byte> body, List<Message> messages) => kind switch
    {
        FrameKind.Messages => _frames.TryReadMessages(body, messages),
        FrameKind.AppliedIndexes => TryHandleAppliedIndexes(body),
        FrameKind.Messages | FrameCompression.CompressedFlag
            when FrameCompression.TryDecompress(body, options.BodyBytesMax, ref _decompressionBuffer, out int length) =>
            _frames.TryReadMessages(_decompressionBuffer.AsSpan(0, length), messages),
        FrameKind.ConfigurationAnnouncement => TryHandleConfigurationAnnouncement(body),
        FrameKind.Repair => TryHandleRepair(body),
        FrameKind.ConsistencyCheck => TryHandleConsistencyCheck(body),
        FrameKind.Datagram => TryHandleDatagram(body),
        FrameKind.IdentityUpdate => _frames.TryHandleIdentityUpdate(body),
        FrameKind.Keepalive => true,
        FrameKind.Echo => TryHandleEcho(),
        FrameKind.Repair | FrameCompression.CompressedFlag
            when FrameCompression.TryDecompress(body, options.BodyBytesMax, ref _decompressionBuffer, out int length) =>
            TryHandleRepair(_decompressionBuffer.AsSpan(0, length)),
        _ => false,
    };

    private bool TryHandleEcho()
    {
        if (connection.Format.SupportsUrgentConnection)
            SendEmptyFrame(FrameKind.Echo);
        return connection.Format.SupportsUrgentConnection;
    }

    private bool TryHandleAppliedIndexes(ReadOnlySpan<byte> body)
    {
        if (!AppliedIndexFrameCodec.TryDecode(body, _appliedIndexes))
            return false;
        foreach ((GroupId group, LogIndex appliedIndex) in _appliedIndexes)
            receiver.PeerApplied(peer, group, appliedIndex);
        return true;
    }

    private bool TryHandleConfigurationAnnouncement(ReadOnlySpan<byte> body)
    {
        if (ConfigurationFrameCodec.Decode(body) is not { } message)
            return false;
        receiver.MembersHeard(peer, message);
        return true;
    }

    private bool TryHandleRepair(ReadOnlySpan<byte> body)
    {
        if (LogRepairFrameCodec.Decode(body) is not { } message)
            return false;
        receiver.RepairHeard(peer, message);
        return true;
    }

    private bool TryHandleConsistencyCheck(ReadOnlySpan<byte> body)
    {
        if (ConsistencyCheckFrameCodec.Decode(body) is not { } message)
            return false;
        receiver.AttestationHeard(peer, message);
        return true;
    }

    private bool TryHandleDatagram(ReadOnlySpan<byte> body)
    {
        if (DatagramFrameCodec.Decode(body) is not var (group, datagram))
            return false;
        receiver.DatagramHeard(peer, group, datagram);
        return true;
    }
}
