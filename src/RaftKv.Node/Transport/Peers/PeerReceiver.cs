using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Reads one peer's frames after the handshake, and delivers the messages of each read as one batch.</summary>
internal sealed class PeerReceiver(TcpTransportOptions options, NodeId peer, Connection connection, ITransportReceiver receiver)
{
    private const int KeptBytesMax = 1024 * 1024;

    // Fewer bytes than this do not count as progress on a frame.
    private const int ProgressBytesMin = 32 * 1024;

    private readonly List<(GroupId Group, LogIndex Applied)> _progress = [];
    private byte[] _restored = [];

    /// <summary>Runs until the connection ends. Returns <see cref="FrameStatus.NeedMore"/> if the peer closed it, and otherwise the error.</summary>
    public FrameStatus Run(CancellationToken stopping)
    {
        // Without a deadline, a frame with a corrupted length or lost bytes would swallow everything that follows it.
        using Deadline deadline = new(options.Clock, connection, options.FrameTimeout, "a frame did not arrive completely in time");
        Keepalive? keepalive = connection.Format.HasKeepalive ? new Keepalive(connection, options.SilenceTimeout, SendKeepalive) : null;
        if (keepalive is not null)
            connection.WhileReceiving(keepalive.Check);
        long bytesAtStart = 0;
        do
        {
            ReadOnlySequence<byte> arrived = connection.Arrived.All;
            long length = arrived.Length;
            List<Message> messages = [];
            FrameStatus status = ReadFrames(ref arrived, messages);
            long left = arrived.Length;
            if (left < length)
                receiver.Received(peer, length - left);
            connection.Arrived.Take(length - left);
            if (_restored.Length > KeptBytesMax)
                _restored = [];
            // Stop the deadline: local processing does not count against it, and the next frame gets its own.
            if (left < length && deadline.IsRunning)
                deadline.Stop();
            if (messages.Count > 0)
                Deliver(messages, keepalive, stopping);
            if (status != FrameStatus.NeedMore)
                return status;
            if (left > 0 && (!deadline.IsRunning || HasProgressed(bytesAtStart)))
            {
                deadline.Start();
                bytesAtStart = left;
            }
        }
        while (connection.Receive());
        return FrameStatus.NeedMore;
    }

    // Bytes that contain frame headers are not progress: a frame with a damaged length is swallowing later frames, and heartbeats could feed it for
    // hours.
    private bool HasProgressed(long bytesAtStart)
    {
        ReadOnlySpan<byte> since = connection.Arrived.All.FirstSpan[(int)bytesAtStart..];
        return since.Length >= ProgressBytesMin && !Frame.HoldsHeader(since, connection.Format);
    }

    // Keep sending keepalives during back-pressure, so that the peer sees this member as slow and not as dead.
    private void Deliver(List<Message> messages, Keepalive? keepalive, CancellationToken stopping)
    {
        Task room = receiver.ReceiveAsync(messages, stopping).AsTask();
        while (keepalive is not null && !room.IsCompleted && Task.WaitAny([room], ConnectionStream.WaitMax) < 0)
            keepalive.SendIfDue();
        room.GetAwaiter().GetResult();
    }

    private void SendKeepalive()
    {
        Span<byte> frame = stackalloc byte[Frame.HeaderBytes];
        Frame.Seal(frame, FrameKind.Keepalive, connection.Format);
        // Close the connection if the socket is full. A live peer reads continuously, so this one has gone.
        if (connection.TrySend(frame) < frame.Length)
            connection.Close("it does not read from the connection");
    }

    // Reads all complete frames. Returns NeedMore, or the error.
    private FrameStatus ReadFrames(ref ReadOnlySequence<byte> buffer, List<Message> messages)
    {
        while (true)
        {
            FrameStatus status =
                Frame.TryRead(ref buffer, connection.Format, options.BodyBytesMax, out FrameKind kind, out ReadOnlySequence<byte> body);
            if (status == FrameStatus.Done && !Take(kind, body.FirstSpan, messages))
                status = FrameStatus.Malformed;
            if (status != FrameStatus.Done)
                return status;
        }
    }

    private bool Take(FrameKind kind, ReadOnlySpan<byte> body, List<Message> messages) => kind switch
    {
        FrameKind.Messages => TakeMessages(body, messages),
        FrameKind.Progress => TakeProgress(body),
        FrameKind.Messages | FrameCompression.Flag when connection.Format.HasCompression
            && FrameCompression.TryRestore(body, options.BodyBytesMax, ref _restored, out int length) =>
            TakeMessages(_restored.AsSpan(0, length), messages),
        FrameKind.Members => TakeMembers(body),
        FrameKind.Repair => TakeRepair(body),
        FrameKind.Attestation => TakeAttestation(body),
        FrameKind.Datagram => TakeDatagram(body),
        FrameKind.Statement => TakeStatement(body),
        FrameKind.Keepalive => true,
        FrameKind.Repair | FrameCompression.Flag when connection.Format.HasCompression
            && FrameCompression.TryRestore(body, options.BodyBytesMax, ref _restored, out int length) =>
            TakeRepair(_restored.AsSpan(0, length)),
        _ => false,
    };

    private bool TakeMessages(ReadOnlySpan<byte> body, List<Message> messages)
    {
        while (body.Length >= sizeof(uint))
        {
            uint length = BinaryPrimitives.ReadUInt32LittleEndian(body);
            body = body[sizeof(uint)..];
            if (length > body.Length
                || MessageCodec.TryRead(body[..(int)length], out Message? message) != OperationStatus.Done
                || message!.From != peer || message.To != options.Self)
            {
                return false;
            }
            messages.Add(message);
            body = body[(int)length..];
        }
        return body.IsEmpty;
    }

    private bool TakeProgress(ReadOnlySpan<byte> body)
    {
        if (!ProgressFrame.TryRead(body, _progress))
            return false;
        foreach ((GroupId group, LogIndex applied) in _progress)
            receiver.PeerApplied(peer, group, applied);
        return true;
    }

    private bool TakeMembers(ReadOnlySpan<byte> body)
    {
        if (MembersFrame.Decode(body) is not { } notice)
            return false;
        receiver.MembersHeard(peer, notice);
        return true;
    }

    private bool TakeRepair(ReadOnlySpan<byte> body)
    {
        if (RepairFrame.Decode(body) is not { } notice)
            return false;
        receiver.RepairHeard(peer, notice);
        return true;
    }

    private bool TakeAttestation(ReadOnlySpan<byte> body)
    {
        if (AttestationFrame.Decode(body) is not { } notice)
            return false;
        receiver.AttestationHeard(peer, notice);
        return true;
    }

    private bool TakeDatagram(ReadOnlySpan<byte> body)
    {
        if (DatagramFrame.Decode(body) is not var (group, datagram))
            return false;
        receiver.DatagramHeard(peer, group, datagram);
        return true;
    }

    private bool TakeStatement(ReadOnlySpan<byte> body)
    {
        if (!MemberStatement.TryRead(body, out MemberStatement? statement) || statement is null)
            return false;
        connection.PeerStatement = statement;
        if (options.Register?.Judge(peer, statement) is not { } foreign)
            return true;
        connection.Close(foreign);
        return false;
    }
}
