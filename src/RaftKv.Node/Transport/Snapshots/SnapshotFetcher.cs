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
    Func<NodeId, EndPoint?> addressOf, SnapshotStallTimeoutTracker stallTimeouts)
{
    private const string UnresponsiveReason = "it sends nothing and does not respond to a new connection";

    private readonly Backoff _backoff = Backoff.ForPeerReconnects(options.Seed ^ (ulong)group.Value);
    private readonly TimeSpan _stallTimeout = stallTimeouts.GetTimeout(group);

    // The part of the snapshot that the sink already has, and its checksum.
    private SnapshotHolding _receivedPrefix;
    private uint _runningChecksum;
    private long _lastProgressAt;

    // When the sender was last known to be alive.
    private long _lastContactAt;
    private bool _hasReceivedHeader;

    public void Run(CancellationToken stopping)
    {
        string? failureReason;
        try
        {
            ChecksumPartialSnapshot();
            failureReason = FetchWithRetries(stopping);
        }
        catch (OperationCanceledException)
        {
            failureReason = "the fetch was cancelled";
        }
        catch (Exception e)
        {
            // The sink has failed. It decides for itself whether that is fatal to the node.
            failureReason = e.Message;
        }
        if (failureReason is not null)
            sink.Abort(failureReason);
    }

    // Reconnects until the snapshot is complete or the timeout expires. Returns null on success, and otherwise the reason.
    private string? FetchWithRetries(CancellationToken stopping)
    {
        long startedAt = _lastContactAt = _lastProgressAt = options.Clock.GetTimestamp();
        while (true)
        {
            (bool endsFetch, string? failureReason, bool isUnreachable) = FetchOnce(stopping);
            if (endsFetch)
                return failureReason;
            stopping.ThrowIfCancellationRequested();
            if (options.Clock.GetElapsedTime(_lastProgressAt) >= _stallTimeout)
            {
                stallTimeouts.OnStalled(group);
                return $"nothing was received for {_stallTimeout}: {failureReason}";
            }
            // A fetch from another member would start from zero, so wait for this member for as long as the transfer has already taken.
            TimeSpan timeSinceContact = options.Clock.GetElapsedTime(_lastContactAt);
            if (isUnreachable && timeSinceContact >= options.SilenceTimeout
                && timeSinceContact >= options.Clock.GetElapsedTime(startedAt, _lastProgressAt))
                return $"member {request.From} cannot be reached: {failureReason}";
            InterruptibleDelay.Wait(_backoff.NextDelay(), options.Clock, stopping);
        }
    }

    private FetchAttemptResult FetchOnce(CancellationToken stopping)
    {
        if (addressOf(request.From) is not { } address)
            return new FetchAttemptResult(EndsFetch: true, $"member {request.From} is not a peer");
        try
        {
            (PeerConnection? connection, string failureReason) = connector.Connect(request.From, address, ConnectionPurpose.Snapshot, stopping);
            if (connection is null)
                return new FetchAttemptResult(EndsFetch: false, failureReason, IsUnreachable: true);
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration registration =
                stopping.UnsafeRegister(static state => ((PeerConnection)state!).Close("the fetch was cancelled"), connection);
            _lastContactAt = options.Clock.GetTimestamp();
            connection.SetReceivePollCallback(CreateSenderLivenessCheck(connection, address, stopping));
            return RequestAndReceiveSnapshot(connection);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            stopping.ThrowIfCancellationRequested();
            return new FetchAttemptResult(EndsFetch: false, e.Message, IsUnreachable: e.Message == UnresponsiveReason);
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

    private FetchAttemptResult RequestAndReceiveSnapshot(PeerConnection connection)
    {
        using ConnectionDeadlineTimer stallTimer = new(options.Clock, connection, _stallTimeout, "it sends nothing");
        stallTimer.Start();
        OutgoingFrameBuffer frames = new(connection.Format);
        frames.AddFrame(FrameKind.SnapshotRequest, new SnapshotRequest(group, request.AtLeast, _receivedPrefix, _runningChecksum).Encode());
        connection.Send(frames.WrittenMemory.Span);
        _hasReceivedHeader = false;
        do
        {
            // Time spent in the sink does not count against the sender.
            stallTimer.Stop();
            ReadOnlySequence<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes;
            long lengthBeforeParsing = unreadBytes.Length;
            FetchAttemptResult? outcome = HandleFrames(ref unreadBytes, connection.Format);
            connection.ReceiveBuffer.Consume(lengthBeforeParsing - unreadBytes.Length);
            if (outcome is { } result)
            {
                if (result == FetchAttemptResult.Success)
                    SendAcknowledgement(connection);
                return result;
            }
            stallTimer.Start();
        }
        while (connection.TryReceiveMoreBytes());
        return new FetchAttemptResult(EndsFetch: false, FrameReader.DescribeFailure(FrameReadStatus.NeedMore));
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
                return new FetchAttemptResult(EndsFetch: false, FrameReader.DescribeFailure(status));
            try
            {
                if (HandleFrame(kind, body) is { } result)
                    return result;
            }
            catch (Exception e)
            {
                return new FetchAttemptResult(EndsFetch: true, e.Message);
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
                options.OnSnapshotBytes?.Invoke(chunk.Length);
                WriteChunkToSink(chunk);
                return null;
            case FrameKind.SnapshotEnd when _hasReceivedHeader && SnapshotTransferTrailer.Decode(body.ToArray()) is { } trailer:
                return HandleTrailer(trailer);
            case FrameKind.Refusal:
                return new FetchAttemptResult(EndsFetch: true, $"member {request.From} refused: {Encoding.UTF8.GetString(body)}");
            default:
                return new FetchAttemptResult(EndsFetch: false, FrameReader.DescribeFailure(FrameReadStatus.Malformed));
        }
    }

    private FetchAttemptResult HandleTrailer(SnapshotTransferTrailer trailer)
    {
        if (trailer.Length != _receivedPrefix.Bytes || trailer.Checksum != _runningChecksum)
            return new FetchAttemptResult(EndsFetch: true, $"the checksum of the state from member {request.From} does not match");
        sink.Complete();
        stallTimeouts.OnCompleted(group);
        return FetchAttemptResult.Success;
    }

    // Lets the sender close the snapshot now instead of after a timeout.
    private static void SendAcknowledgement(PeerConnection connection)
    {
        OutgoingFrameBuffer acknowledgementFrame = new(connection.Format);
        acknowledgementFrame.AddFrame(FrameKind.SnapshotAcknowledgement, []);
        try
        {
            connection.Send(acknowledgementFrame.WrittenMemory.Span);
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

    private void ChecksumPartialSnapshot()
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
    private readonly record struct FetchAttemptResult(bool EndsFetch, string? FailureReason, bool IsUnreachable = false)
    {
        public static FetchAttemptResult Success => new(EndsFetch: true, null);
    }
}
