using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Fetches one snapshot chunk by chunk, and reconnects if the connection breaks. Ends with <see cref="ISnapshotSink.Complete"/> or
/// <see cref="ISnapshotSink.Abort"/>.
/// </summary>
internal sealed class SnapshotFetcher(
    TcpTransportOptions options, PeerConnector connector, GroupId group, SnapshotOrder request, ISnapshotSink sink,
    Func<NodeId, EndPoint?> addressOf, SnapshotStallTimeoutTracker timeouts)
{
    private const string UnresponsiveReason = "it sends nothing and does not respond to a new connection";

    private readonly Backoff _backoff = Backoff.ForPeerReconnects(options.Seed ^ (ulong)group.Value);
    private readonly TimeSpan _stallTimeout = timeouts.GetTimeout(group);

    // The part of the snapshot that the sink already has, and its checksum.
    private SnapshotHolding _receivedPrefix;
    private uint _runningChecksum;
    private long _lastProgressAt;

    // When the sender was last known to be alive.
    private long _lastContactAt;
    private bool _hasReceivedHeader;

    public void Run(CancellationToken stopping)
    {
        string? reason;
        try
        {
            LoadPartialSnapshot();
            reason = FetchWithRetries(stopping);
        }
        catch (OperationCanceledException)
        {
            reason = "the fetch was cancelled";
        }
        catch (Exception e)
        {
            // The sink has failed. It decides for itself whether that is fatal to the node.
            reason = e.Message;
        }
        if (reason is not null)
            sink.Abort(reason);
    }

    // Reconnects until the snapshot is complete or the timeout expires. Returns null on success, and otherwise the reason.
    private string? FetchWithRetries(CancellationToken stopping)
    {
        long startedAt = _lastContactAt = _lastProgressAt = options.Clock.GetTimestamp();
        while (true)
        {
            (bool isFinal, string? reason, bool isUnreachable) = FetchOnce(stopping);
            if (isFinal)
                return reason;
            stopping.ThrowIfCancellationRequested();
            if (options.Clock.GetElapsedTime(_lastProgressAt) >= _stallTimeout)
            {
                timeouts.OnStalled(group);
                return $"nothing was received for {_stallTimeout}: {reason}";
            }
            // A fetch from another member would start from zero, so wait for this member for as long as the transfer has already taken.
            TimeSpan timeSinceContact = options.Clock.GetElapsedTime(_lastContactAt);
            if (isUnreachable && timeSinceContact >= options.SilenceTimeout
                && timeSinceContact >= options.Clock.GetElapsedTime(startedAt, _lastProgressAt))
                return $"member {request.From} cannot be reached: {reason}";
            InterruptibleDelay.Wait(_backoff.NextDelay(), options.Clock, stopping);
        }
    }

    private FetchAttemptResult FetchOnce(CancellationToken stopping)
    {
        if (addressOf(request.From) is not { } address)
            return new FetchAttemptResult(IsFinal: true, $"member {request.From} is not a peer");
        try
        {
            (PeerConnection? connection, string reason) = connector.Connect(request.From, address, ConnectionPurpose.Snapshot, stopping);
            if (connection is null)
                return new FetchAttemptResult(IsFinal: false, reason, IsUnreachable: true);
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration registration =
                stopping.UnsafeRegister(static state => ((PeerConnection)state!).Close("the fetch was cancelled"), connection);
            _lastContactAt = options.Clock.GetTimestamp();
            connection.SetReceivePollCallback(CreateSenderLivenessCheck(connection, address, stopping));
            return Receive(connection);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            stopping.ThrowIfCancellationRequested();
            return new FetchAttemptResult(IsFinal: false, e.Message, IsUnreachable: e.Message == UnresponsiveReason);
        }
    }

    // A silent sender may be reading its disk. A second connection distinguishes that from a frozen or dead process.
    private Action CreateSenderLivenessCheck(PeerConnection connection, EndPoint address, CancellationToken stopping)
    {
        TimeSpan idleTimeAtLastProbe = TimeSpan.Zero;
        bool hasProbeFailed = false;
        return () =>
        {
            TimeSpan idleTime = connection.TimeSinceLastReceive;
            if (idleTime == TimeSpan.Zero)
            {
                (idleTimeAtLastProbe, hasProbeFailed, _lastContactAt) = (idleTime, false, options.Clock.GetTimestamp());
            }
            else if (hasProbeFailed)
            {
                connection.Close(UnresponsiveReason);
            }
            else if (idleTime - idleTimeAtLastProbe >= options.SilenceTimeout)
            {
                (idleTimeAtLastProbe, hasProbeFailed) = (idleTime, !connector.IsResponding(request.From, address, stopping));
                _lastContactAt = hasProbeFailed ? _lastContactAt : options.Clock.GetTimestamp();
            }
        };
    }

    private FetchAttemptResult Receive(PeerConnection connection)
    {
        using ConnectionDeadlineTimer deadline = new(options.Clock, connection, _stallTimeout, "it sends nothing");
        deadline.Start();
        OutgoingFrameBuffer frames = new(connection.Format);
        frames.AddFrame(FrameKind.SnapshotRequest, new SnapshotRequest(group, request.AtLeast, _receivedPrefix, _runningChecksum).Encode());
        connection.Send(frames.WrittenMemory.Span);
        _hasReceivedHeader = false;
        do
        {
            // Time spent in the sink does not count against the sender.
            deadline.Stop();
            ReadOnlySequence<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes;
            long length = unreadBytes.Length;
            FetchAttemptResult? outcome = HandleFrames(ref unreadBytes, connection.Format);
            connection.ReceiveBuffer.Consume(length - unreadBytes.Length);
            if (outcome is { } result)
            {
                if (result == FetchAttemptResult.Success)
                    SendReceiptConfirmation(connection);
                return result;
            }
            deadline.Start();
        }
        while (connection.TryReceiveMoreBytes());
        return new FetchAttemptResult(IsFinal: false, FrameReader.Describe(FrameReadStatus.NeedMore));
    }

    // Returns null if more data is needed. The sink's exceptions end the fetch, and must not be mistaken for connection errors.
    private FetchAttemptResult? HandleFrames(ref ReadOnlySequence<byte> buffer, WireFormat format)
    {
        while (true)
        {
            FrameReadStatus status =
                PeerFrameCodec.TryRead(ref buffer, format, SnapshotTransferHeader.BodyBytesMax, out FrameKind kind, out ReadOnlySequence<byte> body);
            if (status == FrameReadStatus.NeedMore)
                return null;
            if (status != FrameReadStatus.Done)
                return new FetchAttemptResult(IsFinal: false, FrameReader.Describe(status));
            try
            {
                if (HandleFrame(kind, body) is { } result)
                    return result;
            }
            catch (Exception e)
            {
                return new FetchAttemptResult(IsFinal: true, e.Message);
            }
        }
    }

    private FetchAttemptResult? HandleFrame(FrameKind kind, in ReadOnlySequence<byte> body)
    {
        switch (kind)
        {
            case FrameKind.SnapshotHeader when !_hasReceivedHeader && SnapshotTransferHeader.Decode(body.ToArray()) is { } header
                && IsAcceptable(header):
                HandleHeader(header);
                return null;
            case FrameKind.SnapshotChunk when _hasReceivedHeader
                && SnapshotChunkCodec.DecodeIfOffsetMatches(body, _receivedPrefix.Bytes) is { } chunk:
                WriteChunkToSink(chunk);
                return null;
            case FrameKind.SnapshotEnd when _hasReceivedHeader && SnapshotTransferTrailer.Decode(body.ToArray()) is { } trailer:
                return HandleTrailer(trailer);
            case FrameKind.Refusal:
                return new FetchAttemptResult(IsFinal: true, $"member {request.From} refused: {Encoding.UTF8.GetString(body)}");
            default:
                return new FetchAttemptResult(IsFinal: false, FrameReader.Describe(FrameReadStatus.Malformed));
        }
    }

    private FetchAttemptResult HandleTrailer(SnapshotTransferTrailer trailer)
    {
        if (trailer.Length != _receivedPrefix.Bytes || trailer.Checksum != _runningChecksum)
            return new FetchAttemptResult(IsFinal: true, $"the checksum of the state from member {request.From} does not match");
        sink.Complete();
        timeouts.OnCompleted(group);
        return FetchAttemptResult.Success;
    }

    // Lets the sender close the snapshot now instead of after a timeout.
    private static void SendReceiptConfirmation(PeerConnection connection)
    {
        OutgoingFrameBuffer doneFrame = new(connection.Format);
        doneFrame.AddFrame(FrameKind.SnapshotDone, []);
        try
        {
            connection.Send(doneFrame.WrittenMemory.Span);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The snapshot is complete, so a lost confirmation does no harm.
        }
    }

    private bool IsAcceptable(SnapshotTransferHeader header) => header.Description.Position.Index >= request.AtLeast.Index
        && (header.StartOffset == 0 || (header.StartOffset == _receivedPrefix.Bytes && header.Description.Id == _receivedPrefix.Id));

    private void HandleHeader(SnapshotTransferHeader header)
    {
        sink.Begin(header.Description, header.StartOffset);
        _hasReceivedHeader = true;
        if (header.StartOffset == 0)
            _runningChecksum = 0;
        _receivedPrefix = new SnapshotHolding(header.Description.Id, header.StartOffset);
    }

    private void WriteChunkToSink(in ReadOnlySequence<byte> chunk)
    {
        foreach (ReadOnlyMemory<byte> part in chunk)
        {
            sink.Write(_receivedPrefix.Bytes, part.Span);
            _runningChecksum = Crc32C.Compute(_runningChecksum, part.Span);
            _receivedPrefix = _receivedPrefix with { Bytes = _receivedPrefix.Bytes + part.Length };
        }
        _lastProgressAt = options.Clock.GetTimestamp();
        _backoff.Reset();
    }

    private void LoadPartialSnapshot()
    {
        if (sink.Held is not { } receivedPrefix)
            return;
        // Round down to whole chunks, because the sender has checksums only at chunk boundaries.
        receivedPrefix = receivedPrefix with { Bytes = receivedPrefix.Bytes / SnapshotChunkCodec.ChunkBytesMax * SnapshotChunkCodec.ChunkBytesMax };
        byte[] bytes = new byte[SnapshotChunkCodec.ChunkBytesMax];
        for (long offset = 0; offset < receivedPrefix.Bytes;)
        {
            Span<byte> part = bytes.AsSpan(0, (int)Math.Min(bytes.Length, receivedPrefix.Bytes - offset));
            sink.ReadBack(offset, part);
            _runningChecksum = Crc32C.Compute(_runningChecksum, part);
            offset += part.Length;
        }
        _receivedPrefix = receivedPrefix;
    }

    // How one connection ended: whether the fetch is over, and the reason, which is null on success.
    private readonly record struct FetchAttemptResult(bool IsFinal, string? Reason, bool IsUnreachable = false)
    {
        public static FetchAttemptResult Success => new(IsFinal: true, null);
    }
}
