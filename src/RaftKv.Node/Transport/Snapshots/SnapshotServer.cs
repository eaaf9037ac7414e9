using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Sends snapshots to members that have fallen too far behind, each on its own connection.</summary>
internal sealed class SnapshotServer : IDisposable
{
    // At least this many bytes must be sent within each stall timeout.
    private const int BytesPerStallTimeoutMin = 64 * 1024;

    private const string StalledReason = "it did not read the state that it requested";

    private readonly TcpTransportOptions _options;
    private readonly SnapshotSessionRegistry? _sessionRegistry;
    private readonly ByteRateLimiter _rateLimiter;
    private readonly SnapshotStallTimeoutTracker _stallTimeouts;

    public SnapshotServer(TcpTransportOptions options)
    {
        _options = options;
        _stallTimeouts = new SnapshotStallTimeoutTracker(options.SnapshotStallTimeout);
        _rateLimiter = new ByteRateLimiter(options.SnapshotBytesPerSecondMax, options.Clock);
        if (options.Snapshots is { } source)
            _sessionRegistry = new SnapshotSessionRegistry(source, options);
    }

    /// <summary>Serves one connection. Returns why it was closed, or an empty string if it ended normally.</summary>
    public string Serve(PeerConnection connection, NodeId peer, CancellationToken stopping)
    {
        using ConnectionDeadlineTimer stallTimer = new(_options.Clock, connection, _options.SnapshotStallTimeout, StalledReason);
        stallTimer.Start();
        FrameReadStatus status = FrameReader.Read(connection, connection.Format, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
        if (status != FrameReadStatus.Done)
            return FrameReader.DescribeFailure(status);
        if (kind != FrameKind.SnapshotRequest || SnapshotRequest.Decode(body) is not { } request)
            return FrameReader.DescribeFailure(FrameReadStatus.Malformed);
        stallTimer.Stop();
        return Serve(connection, peer, request, stopping);
    }

    public void Dispose() => _sessionRegistry?.Dispose();

    private string Serve(PeerConnection connection, NodeId peer, SnapshotRequest request, CancellationToken stopping)
    {
        SnapshotSendSession? session;
        try
        {
            session = _sessionRegistry?.ResumeOrOpen(peer, request, connection);
        }
        catch (Exception e)
        {
            // Report the store's failure only to the requester. If it affects this node, the node's own work will hit it too.
            return Refuse(connection, e.Message);
        }
        if (session is null)
            return Refuse(connection, $"there is no state here that includes {request.MinimumPosition}");
        using ConnectionDeadlineTimer stallTimer = new(_options.Clock, connection, _stallTimeouts.GetTimeout(request.Group), StalledReason);
        try
        {
            SendSnapshot(connection, session, request, stallTimer, stopping);
            FrameReadStatus status = FrameReader.Read(connection, connection.Format, HandshakeRequest.BodyBytesMax, out FrameKind kind, out _);
            if (status == FrameReadStatus.Done && kind == FrameKind.SnapshotAcknowledgement)
            {
                _sessionRegistry!.CloseSession(peer, request.Group, connection);
                _stallTimeouts.OnCompleted(request.Group);
            }
            else if (!stopping.IsCancellationRequested)
            {
                stallTimer.Stop();
                CheckLocalStateForDamage(session, connection);
            }
            return "";
        }
        catch (SnapshotRefusedException e)
        {
            _sessionRegistry!.CloseSession(peer, request.Group, connection);
            return Refuse(connection, e.Message);
        }
        finally
        {
            if (connection.CloseReason == StalledReason)
                _stallTimeouts.OnStalled(request.Group);
            _sessionRegistry!.KeepForResume(peer, request.Group, connection);
        }
    }

    private void SendSnapshot(
        PeerConnection connection, SnapshotSendSession session, SnapshotRequest request, ConnectionDeadlineTimer stallTimer,
        CancellationToken stopping)
    {
        long offset = session.GetResumeOffset(request.ReceivedPrefix, request.ReceivedPrefixChecksum);
        stallTimer.Start();
        OutgoingFrameBuffer frames = new(connection.Format);
        frames.AddFrame(FrameKind.SnapshotHeader, new SnapshotTransferHeader(session.Description, offset).Encode());
        connection.Send(frames.WrittenMemory.Span);
        byte[] frame = new byte[SnapshotChunkCodec.HeaderAndOffsetBytes + SnapshotChunkCodec.ChunkBytesMax];
        while (true)
        {
            // Time spent reading and throttling does not count against the receiver.
            stallTimer.Stop();
            int chunkLength = ReadChunk(session, connection, offset, frame.AsSpan(SnapshotChunkCodec.HeaderAndOffsetBytes));
            if (chunkLength == 0)
                break;
            if (_rateLimiter.ReserveAndGetDelay(chunkLength) is var throttleDelay && throttleDelay > TimeSpan.Zero)
                InterruptibleDelay.Wait(throttleDelay, _options.Clock, stopping);
            _options.OnSnapshotBytes?.Invoke(chunkLength);
            Span<byte> chunkFrame = frame.AsSpan(0, SnapshotChunkCodec.HeaderAndOffsetBytes + chunkLength);
            SnapshotChunkCodec.WriteHeaderAndOffset(chunkFrame, offset, connection.Format);
            for (int frameOffset = 0; frameOffset < chunkFrame.Length; frameOffset += BytesPerStallTimeoutMin)
            {
                stallTimer.Start();
                connection.Send(chunkFrame[frameOffset..Math.Min(chunkFrame.Length, frameOffset + BytesPerStallTimeoutMin)]);
            }
            offset += chunkLength;
        }
        stallTimer.Start();
        frames.Clear();
        frames.AddFrame(FrameKind.SnapshotEnd, session.Trailer!.Value.Encode());
        connection.Send(frames.WrittenMemory.Span);
    }

    // Checks the local state for damage. Pages are sent unchecked, and the receiver closes the connection without a response if one is damaged.
    private static void CheckLocalStateForDamage(SnapshotSendSession session, PeerConnection connection)
    {
        try
        {
            session.CheckLocalStateForDamage(connection);
        }
        catch (Exception e)
        {
            throw new SnapshotRefusedException($"its state cannot be verified: {e.Message}");
        }
    }

    private static int ReadChunk(SnapshotSendSession session, PeerConnection connection, long offset, Span<byte> chunk)
    {
        int? chunkLength;
        try
        {
            chunkLength = session.ReadChunk(connection, offset, chunk);
        }
        catch (Exception e)
        {
            throw new SnapshotRefusedException(e is OperationCanceledException ? e.Message : $"its state cannot be read: {e.Message}");
        }
        return chunkLength ?? throw new SnapshotRefusedException("another connection replaced this one");
    }

    private static string Refuse(PeerConnection connection, string reason)
    {
        HandshakeRefusal.Send(connection, connection.Format, reason);
        return reason;
    }
}
