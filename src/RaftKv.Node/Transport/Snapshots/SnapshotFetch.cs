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
internal sealed class SnapshotFetch(
    TcpTransportOptions options, Connector connector, GroupId group, SnapshotOrder order, ISnapshotSink sink,
    Func<NodeId, EndPoint?> addressOf, StallTimeouts timeouts)
{
    private const string UnresponsiveReason = "it sends nothing and does not respond to a new connection";

    private readonly Backoff _backoff = Backoff.ForMembers(options.Seed ^ (ulong)group.Value);
    private readonly TimeSpan _stallTimeout = timeouts.GetTimeout(group);

    // The part of the snapshot that the sink already has, and its checksum.
    private SnapshotHolding _received;
    private uint _checksum;
    private long _progressAt;

    // When the sender was last known to be alive.
    private long _lastContactAt;
    private bool _hasBegun;

    public void Run(CancellationToken stopping)
    {
        string? reason;
        try
        {
            LoadPartialSnapshot();
            reason = Fetch(stopping);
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
    private string? Fetch(CancellationToken stopping)
    {
        long begunAt = _lastContactAt = _progressAt = options.Clock.GetTimestamp();
        while (true)
        {
            (bool isFinal, string? reason, bool isUnreachable) = Attempt(stopping);
            if (isFinal)
                return reason;
            stopping.ThrowIfCancellationRequested();
            if (options.Clock.GetElapsedTime(_progressAt) >= _stallTimeout)
            {
                timeouts.Stalled(group);
                return $"nothing was received for {_stallTimeout}: {reason}";
            }
            // A fetch from another member would start from zero, so wait for this member for as long as the transfer has already taken.
            TimeSpan sinceContact = options.Clock.GetElapsedTime(_lastContactAt);
            if (isUnreachable && sinceContact >= options.SilenceTimeout && sinceContact >= options.Clock.GetElapsedTime(begunAt, _progressAt))
                return $"member {order.From} cannot be reached: {reason}";
            Pause.For(_backoff.Next(), options.Clock, stopping);
        }
    }

    private Outcome Attempt(CancellationToken stopping)
    {
        if (addressOf(order.From) is not { } address)
            return new Outcome(IsFinal: true, $"member {order.From} is not a peer");
        try
        {
            (PeerConnection? connection, string reason) = connector.Connect(order.From, address, ConnectionPurpose.Snapshot, stopping);
            if (connection is null)
                return new Outcome(IsFinal: false, reason, IsUnreachable: true);
            using PeerConnection owned = connection;
            using CancellationTokenRegistration registration =
                stopping.UnsafeRegister(static state => ((PeerConnection)state!).Close("the fetch was cancelled"), connection);
            _lastContactAt = options.Clock.GetTimestamp();
            connection.SetReceiveCallback(CheckSilence(connection, address, stopping));
            return Receive(connection);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            stopping.ThrowIfCancellationRequested();
            return new Outcome(IsFinal: false, e.Message, IsUnreachable: e.Message == UnresponsiveReason);
        }
    }

    // A silent sender may be reading its disk. A second connection distinguishes that from a frozen or dead process.
    private Action CheckSilence(PeerConnection connection, EndPoint address, CancellationToken stopping)
    {
        TimeSpan probedAt = TimeSpan.Zero;
        bool hasProbeFailed = false;
        return () =>
        {
            TimeSpan silence = connection.IdleTime;
            if (silence == TimeSpan.Zero)
            {
                (probedAt, hasProbeFailed, _lastContactAt) = (silence, false, options.Clock.GetTimestamp());
            }
            else if (hasProbeFailed)
            {
                connection.Close(UnresponsiveReason);
            }
            else if (silence - probedAt >= options.SilenceTimeout)
            {
                (probedAt, hasProbeFailed) = (silence, !connector.IsResponding(order.From, address, stopping));
                _lastContactAt = hasProbeFailed ? _lastContactAt : options.Clock.GetTimestamp();
            }
        };
    }

    private Outcome Receive(PeerConnection connection)
    {
        using ConnectionDeadline deadline = new(options.Clock, connection, _stallTimeout, "it sends nothing");
        deadline.Start();
        FrameBuffer frames = new(connection.Format);
        frames.Add(FrameKind.SnapshotRequest, new SnapshotRequest(group, order.AtLeast, _received, _checksum).Encode());
        connection.Send(frames.Written.Span);
        _hasBegun = false;
        do
        {
            // Time spent in the sink does not count against the sender.
            deadline.Stop();
            ReadOnlySequence<byte> arrived = connection.Received.Unread;
            long length = arrived.Length;
            Outcome? outcome = HandleFrames(ref arrived, connection.Format);
            connection.Received.Consume(length - arrived.Length);
            if (outcome is { } result)
            {
                if (result == Outcome.Success)
                    SendDone(connection);
                return result;
            }
            deadline.Start();
        }
        while (connection.Receive());
        return new Outcome(IsFinal: false, FrameReader.Describe(FrameStatus.NeedMore));
    }

    // Returns null if more data is needed. The sink's exceptions end the fetch, and must not be mistaken for connection errors.
    private Outcome? HandleFrames(ref ReadOnlySequence<byte> buffer, WireFormat format)
    {
        while (true)
        {
            FrameStatus status =
                Frame.TryRead(ref buffer, format, SnapshotHead.BytesMax, out FrameKind kind, out ReadOnlySequence<byte> body);
            if (status == FrameStatus.NeedMore)
                return null;
            if (status != FrameStatus.Done)
                return new Outcome(IsFinal: false, FrameReader.Describe(status));
            try
            {
                if (HandleFrame(kind, body) is { } result)
                    return result;
            }
            catch (Exception e)
            {
                return new Outcome(IsFinal: true, e.Message);
            }
        }
    }

    private Outcome? HandleFrame(FrameKind kind, in ReadOnlySequence<byte> body)
    {
        switch (kind)
        {
            case FrameKind.SnapshotHead when !_hasBegun && SnapshotHead.Decode(body.ToArray()) is { } head && IsAcceptable(head):
                Begin(head);
                return null;
            case FrameKind.SnapshotChunk when _hasBegun && SnapshotChunk.Next(body, _received.Bytes) is { } chunk:
                Write(chunk);
                return null;
            case FrameKind.SnapshotEnd when _hasBegun && SnapshotEnd.Decode(body.ToArray()) is { } end:
                return End(end);
            case FrameKind.Refusal:
                return new Outcome(IsFinal: true, $"member {order.From} refused: {Encoding.UTF8.GetString(body)}");
            default:
                return new Outcome(IsFinal: false, FrameReader.Describe(FrameStatus.Malformed));
        }
    }

    private Outcome End(SnapshotEnd end)
    {
        if (end.Length != _received.Bytes || end.Checksum != _checksum)
            return new Outcome(IsFinal: true, $"the checksum of the state from member {order.From} does not match");
        sink.Complete();
        timeouts.Completed(group);
        return Outcome.Success;
    }

    // Lets the sender close the snapshot now instead of after a timeout.
    private static void SendDone(PeerConnection connection)
    {
        FrameBuffer done = new(connection.Format);
        done.Add(FrameKind.SnapshotDone, []);
        try
        {
            connection.Send(done.Written.Span);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The snapshot is complete, so a lost confirmation does no harm.
        }
    }

    private bool IsAcceptable(SnapshotHead head) => head.Description.Position.Index >= order.AtLeast.Index
        && (head.Offset == 0 || (head.Offset == _received.Bytes && head.Description.Id == _received.Id));

    private void Begin(SnapshotHead head)
    {
        sink.Begin(head.Description, head.Offset);
        _hasBegun = true;
        if (head.Offset == 0)
            _checksum = 0;
        _received = new SnapshotHolding(head.Description.Id, head.Offset);
    }

    private void Write(in ReadOnlySequence<byte> chunk)
    {
        foreach (ReadOnlyMemory<byte> part in chunk)
        {
            sink.Write(_received.Bytes, part.Span);
            _checksum = Crc32C.Compute(_checksum, part.Span);
            _received = _received with { Bytes = _received.Bytes + part.Length };
        }
        _progressAt = options.Clock.GetTimestamp();
        _backoff.Reset();
    }

    private void LoadPartialSnapshot()
    {
        if (sink.Held is not { } received)
            return;
        // Round down to whole chunks, because the sender has checksums only at chunk boundaries.
        received = received with { Bytes = received.Bytes / SnapshotChunk.BytesMax * SnapshotChunk.BytesMax };
        byte[] bytes = new byte[SnapshotChunk.BytesMax];
        for (long offset = 0; offset < received.Bytes;)
        {
            Span<byte> part = bytes.AsSpan(0, (int)Math.Min(bytes.Length, received.Bytes - offset));
            sink.ReadBack(offset, part);
            _checksum = Crc32C.Compute(_checksum, part);
            offset += part.Length;
        }
        _received = received;
    }

    // How one connection ended: whether the fetch is over, and the reason, which is null on success.
    private readonly record struct Outcome(bool IsFinal, string? Reason, bool IsUnreachable = false)
    {
        public static Outcome Success => new(IsFinal: true, null);
    }
}
