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
    private const string Frozen = "it sends nothing and does not respond to a new connection";

    private readonly Backoff _backoff = Backoff.ForMembers(options.Seed ^ (ulong)group.Value);
    private readonly TimeSpan _stallTimeout = timeouts.Of(group);

    // The part of the snapshot that the sink already has, and its checksum.
    private SnapshotHolding _held;
    private uint _checksum;
    private long _progressAt;

    // When the sender was last known to be alive.
    private long _heardAt;
    private bool _hasBegun;

    public void Run(CancellationToken stopping)
    {
        string? reason;
        try
        {
            ReadBackHeld();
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
        long begunAt = _heardAt = _progressAt = options.Clock.GetTimestamp();
        while (true)
        {
            (bool isOver, string? reason, bool isUnreachable) = Attempt(stopping);
            if (isOver)
                return reason;
            stopping.ThrowIfCancellationRequested();
            if (options.Clock.GetElapsedTime(_progressAt) >= _stallTimeout)
            {
                timeouts.Stalled(group);
                return $"nothing was received for {_stallTimeout}: {reason}";
            }
            // A fetch from another member would start from zero, so wait for this member for as long as the transfer has already taken.
            TimeSpan away = options.Clock.GetElapsedTime(_heardAt);
            if (isUnreachable && away >= options.SilenceTimeout && away >= options.Clock.GetElapsedTime(begunAt, _progressAt))
                return $"member {order.From} cannot be reached: {reason}";
            Pause.For(_backoff.Next(), options.Clock, stopping);
        }
    }

    private Outcome Attempt(CancellationToken stopping)
    {
        if (addressOf(order.From) is not { } address)
            return new Outcome(IsOver: true, $"member {order.From} is not a peer");
        try
        {
            (Connection? connection, string reason) = connector.Connect(order.From, address, ConnectionPurpose.Snapshot, stopping);
            if (connection is null)
                return new Outcome(IsOver: false, reason, IsUnreachable: true);
            using Connection owned = connection;
            using CancellationTokenRegistration end =
                stopping.UnsafeRegister(static ended => ((Connection)ended!).Close("the fetch was cancelled"), connection);
            _heardAt = options.Clock.GetTimestamp();
            connection.WhileReceiving(CheckSilence(connection, address, stopping));
            return Take(connection);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            stopping.ThrowIfCancellationRequested();
            return new Outcome(IsOver: false, e.Message, IsUnreachable: e.Message == Frozen);
        }
    }

    // A silent sender may be reading its disk. A second connection distinguishes that from a frozen or dead process.
    private Action CheckSilence(Connection connection, EndPoint address, CancellationToken stopping)
    {
        TimeSpan askedAt = TimeSpan.Zero;
        bool isUnanswered = false;
        return () =>
        {
            TimeSpan silence = connection.Silence;
            if (silence == TimeSpan.Zero)
            {
                (askedAt, isUnanswered, _heardAt) = (silence, false, options.Clock.GetTimestamp());
            }
            else if (isUnanswered)
            {
                connection.Close(Frozen);
            }
            else if (silence - askedAt >= options.SilenceTimeout)
            {
                (askedAt, isUnanswered) = (silence, !connector.IsAnswering(order.From, address, stopping));
                _heardAt = isUnanswered ? _heardAt : options.Clock.GetTimestamp();
            }
        };
    }

    private Outcome Take(Connection connection)
    {
        using Deadline patience = new(options.Clock, connection, _stallTimeout, "it sends nothing");
        patience.Start();
        FrameBuffer frames = new(connection.Format);
        frames.Add(FrameKind.SnapshotRequest, new SnapshotRequest(group, order.AtLeast, _held, _checksum).Encode());
        connection.Send(frames.Written.Span);
        _hasBegun = false;
        do
        {
            // Time spent in the sink does not count against the sender.
            patience.Stop();
            ReadOnlySequence<byte> arrived = connection.Arrived.All;
            long length = arrived.Length;
            Outcome? outcome = TakeFrames(ref arrived, connection.Format);
            connection.Arrived.Take(length - arrived.Length);
            if (outcome is { } ended)
            {
                if (ended == Outcome.Success)
                    SendDone(connection);
                return ended;
            }
            patience.Start();
        }
        while (connection.Receive());
        return new Outcome(IsOver: false, FrameReader.Describe(FrameStatus.NeedMore));
    }

    // Returns null if more data is needed. The sink's exceptions end the fetch, and must not be mistaken for connection errors.
    private Outcome? TakeFrames(ref ReadOnlySequence<byte> buffer, WireFormat format)
    {
        while (true)
        {
            FrameStatus status =
                Frame.TryRead(ref buffer, format, SnapshotHead.BytesMax, out FrameKind kind, out ReadOnlySequence<byte> body);
            if (status == FrameStatus.NeedMore)
                return null;
            if (status != FrameStatus.Done)
                return new Outcome(IsOver: false, FrameReader.Describe(status));
            try
            {
                if (TakeFrame(kind, body) is { } ended)
                    return ended;
            }
            catch (Exception e)
            {
                return new Outcome(IsOver: true, e.Message);
            }
        }
    }

    private Outcome? TakeFrame(FrameKind kind, in ReadOnlySequence<byte> body)
    {
        switch (kind)
        {
            case FrameKind.SnapshotHead when !_hasBegun && SnapshotHead.Decode(body.ToArray()) is { } head && IsFit(head):
                Begin(head);
                return null;
            case FrameKind.SnapshotChunk when _hasBegun && SnapshotChunk.Next(body, _held.Bytes) is { } chunk:
                Write(chunk);
                return null;
            case FrameKind.SnapshotEnd when _hasBegun && SnapshotEnd.Decode(body.ToArray()) is { } end:
                return End(end);
            case FrameKind.Refusal:
                return new Outcome(IsOver: true, $"member {order.From} refused: {Encoding.UTF8.GetString(body)}");
            default:
                return new Outcome(IsOver: false, FrameReader.Describe(FrameStatus.Malformed));
        }
    }

    private Outcome End(SnapshotEnd end)
    {
        if (end.Length != _held.Bytes || end.Checksum != _checksum)
            return new Outcome(IsOver: true, $"the checksum of the state from member {order.From} does not match");
        sink.Complete();
        timeouts.Completed(group);
        return Outcome.Success;
    }

    // Lets the sender close the snapshot now instead of after a timeout.
    private static void SendDone(Connection connection)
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

    private bool IsFit(SnapshotHead head) => head.Description.Position.Index >= order.AtLeast.Index
        && (head.Offset == 0 || (head.Offset == _held.Bytes && head.Description.Id == _held.Id));

    private void Begin(SnapshotHead head)
    {
        sink.Begin(head.Description, head.Offset);
        _hasBegun = true;
        if (head.Offset == 0)
            _checksum = 0;
        _held = new SnapshotHolding(head.Description.Id, head.Offset);
    }

    private void Write(in ReadOnlySequence<byte> chunk)
    {
        foreach (ReadOnlyMemory<byte> part in chunk)
        {
            sink.Write(_held.Bytes, part.Span);
            _checksum = Crc32C.Compute(_checksum, part.Span);
            _held = _held with { Bytes = _held.Bytes + part.Length };
        }
        _progressAt = options.Clock.GetTimestamp();
        _backoff.Reset();
    }

    private void ReadBackHeld()
    {
        if (sink.Held is not { } held)
            return;
        // Round down to whole chunks, because the sender has checksums only at chunk boundaries.
        held = held with { Bytes = held.Bytes / SnapshotChunk.BytesMax * SnapshotChunk.BytesMax };
        byte[] bytes = new byte[SnapshotChunk.BytesMax];
        for (long offset = 0; offset < held.Bytes;)
        {
            Span<byte> part = bytes.AsSpan(0, (int)Math.Min(bytes.Length, held.Bytes - offset));
            sink.ReadBack(offset, part);
            _checksum = Crc32C.Compute(_checksum, part);
            offset += part.Length;
        }
        _held = held;
    }

    // How one connection ended: whether the fetch is over, and the reason, which is null on success.
    private readonly record struct Outcome(bool IsOver, string? Reason, bool IsUnreachable = false)
    {
        public static Outcome Success => new(IsOver: true, null);
    }
}
