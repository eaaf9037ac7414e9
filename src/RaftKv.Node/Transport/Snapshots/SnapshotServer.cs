using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Sends snapshots to members that have fallen too far behind, each on its own connection.</summary>
internal sealed class SnapshotServer : IDisposable
{
    // At least this many bytes must be sent within each stall timeout.
    private const int BytesPerDeadline = 64 * 1024;

    private const string StalledReason = "it did not read the state that it requested";

    private readonly TcpTransportOptions _options;
    private readonly SnapshotSessionRegistry? _registry;
    private readonly ByteRateLimiter _rateLimiter;
    private readonly StallTimeoutTracker _timeouts;

    public SnapshotServer(TcpTransportOptions options)
    {
        _options = options;
        _timeouts = new StallTimeoutTracker(options.SnapshotStallTimeout);
        _rateLimiter = new ByteRateLimiter(options.SnapshotBytesPerSecondMax, options.Clock);
        if (options.Snapshots is { } source)
            _registry = new SnapshotSessionRegistry(source, options);
    }

    /// <summary>Serves one connection. Returns why it was closed, or an empty string if it ended normally.</summary>
    public string Serve(PeerConnection connection, NodeId peer, CancellationToken stopping)
    {
        using ConnectionDeadline deadline = new(_options.Clock, connection, _options.SnapshotStallTimeout, StalledReason);
        deadline.Start();
        FrameStatus status = FrameReader.Read(connection, connection.Format, HandshakeRequest.BytesMax, out FrameKind kind, out byte[] body);
        if (status != FrameStatus.Done)
            return FrameReader.Describe(status);
        if (kind != FrameKind.SnapshotRequest || SnapshotRequest.Decode(body) is not { } request)
            return FrameReader.Describe(FrameStatus.Malformed);
        deadline.Stop();
        return Serve(connection, peer, request, stopping);
    }

    public void Dispose() => _registry?.Dispose();

    private string Serve(PeerConnection connection, NodeId peer, SnapshotRequest request, CancellationToken stopping)
    {
        SnapshotSession? session;
        try
        {
            session = _registry?.Open(peer, request, connection);
        }
        catch (Exception e)
        {
            // Report the store's failure only to the requester. If it affects this node, the node's own work will hit it too.
            return Refuse(connection, e.Message);
        }
        if (session is null)
            return Refuse(connection, $"there is no state here that includes {request.MinimumPosition}");
        using ConnectionDeadline deadline = new(_options.Clock, connection, _timeouts.GetTimeout(request.Group), StalledReason);
        try
        {
            Send(connection, session, request, deadline, stopping);
            FrameStatus status = FrameReader.Read(connection, connection.Format, HandshakeRequest.BytesMax, out FrameKind kind, out _);
            if (status == FrameStatus.Done && kind == FrameKind.SnapshotDone)
            {
                _registry!.Close(peer, request.Group, connection);
                _timeouts.OnCompleted(request.Group);
            }
            else if (!stopping.IsCancellationRequested)
            {
                deadline.Stop();
                Verify(session, connection);
            }
            return "";
        }
        catch (SnapshotRefusedException e)
        {
            _registry!.Close(peer, request.Group, connection);
            return Refuse(connection, e.Message);
        }
        finally
        {
            if (connection.CloseReason == StalledReason)
                _timeouts.OnStalled(request.Group);
            _registry!.KeepForResume(peer, request.Group, connection);
        }
    }

    private void Send(
        PeerConnection connection, SnapshotSession session, SnapshotRequest request, ConnectionDeadline deadline, CancellationToken stopping)
    {
        long offset = session.GetResumeOffset(request.ReceivedPrefix, request.ReceivedChecksum);
        deadline.Start();
        FrameBuffer frames = new(connection.Format);
        frames.Add(FrameKind.SnapshotHeader, new SnapshotTransferHeader(session.Description, offset).Encode());
        connection.Send(frames.WrittenMemory.Span);
        byte[] frame = new byte[SnapshotChunkCodec.PrefixBytes + SnapshotChunkCodec.BytesMax];
        while (true)
        {
            // Time spent reading and throttling does not count against the receiver.
            deadline.Stop();
            int count = Read(session, connection, offset, frame.AsSpan(SnapshotChunkCodec.PrefixBytes));
            if (count == 0)
                break;
            if (_rateLimiter.Reserve(count) is var throttleDelay && throttleDelay > TimeSpan.Zero)
                InterruptibleDelay.Wait(throttleDelay, _options.Clock, stopping);
            Span<byte> chunkFrame = frame.AsSpan(0, SnapshotChunkCodec.PrefixBytes + count);
            SnapshotChunkCodec.WritePrefix(chunkFrame, offset, connection.Format);
            for (int frameOffset = 0; frameOffset < chunkFrame.Length; frameOffset += BytesPerDeadline)
            {
                deadline.Start();
                connection.Send(chunkFrame[frameOffset..Math.Min(chunkFrame.Length, frameOffset + BytesPerDeadline)]);
            }
            offset += count;
        }
        deadline.Start();
        frames.Clear();
        frames.Add(FrameKind.SnapshotEnd, session.Trailer!.Value.Encode());
        connection.Send(frames.WrittenMemory.Span);
    }

    // Checks the local state for damage. Pages are sent unchecked, and the receiver closes the connection without a response if one is damaged.
    private static void Verify(SnapshotSession session, PeerConnection owner)
    {
        try
        {
            session.Verify(owner);
        }
        catch (Exception e)
        {
            throw new SnapshotRefusedException($"its state cannot be verified: {e.Message}");
        }
    }

    private static int Read(SnapshotSession session, PeerConnection owner, long offset, Span<byte> chunk)
    {
        int? count;
        try
        {
            count = session.Read(owner, offset, chunk);
        }
        catch (Exception e)
        {
            throw new SnapshotRefusedException(e is OperationCanceledException ? e.Message : $"its state cannot be read: {e.Message}");
        }
        return count ?? throw new SnapshotRefusedException("another connection replaced this one");
    }

    private static string Refuse(PeerConnection connection, string reason)
    {
        HandshakeRefusal.Send(connection, connection.Format, reason);
        return reason;
    }
}
