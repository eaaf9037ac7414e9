using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Reads the frames of one peer that has introduced itself, and hands on the messages of each arrival together.</summary>
internal sealed class PeerReceiver(TcpTransportOptions options, NodeId peer, Connection connection, ITransportReceiver receiver)
{
    private const int KeptBytesMax = 1024 * 1024;

    // Less than this is no progress.
    private const int ProgressBytesMin = 32 * 1024;

    private readonly List<(GroupId Group, LogIndex Applied)> _progress = [];
    private byte[] _restored = [];

    /// <summary>Runs until the connection ends: <see cref="FrameStatus.NeedMore"/> when the peer closed it, else what was wrong.</summary>
    public FrameStatus Run(CancellationToken stopping)
    {
        // A frame whose length was damaged on the way, or which lost bytes, would take everything after it for its rest.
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
            // What takes time now is this side's own work, and the next frame has its own time.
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

    // Frames that are taken for the rest of a damaged one are no progress: heartbeats alone would keep it growing for hours.
    private bool HasProgressed(long bytesAtStart)
    {
        ReadOnlySpan<byte> since = connection.Arrived.All.FirstSpan[(int)bytesAtStart..];
        return since.Length >= ProgressBytesMin && !Frame.HoldsHeader(since, connection.Format);
    }

    // A member that has no room for more is slow, not dead, and says so.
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
        // The peer reads all the time, so a socket that is full has been left by it.
        if (connection.TrySend(frame) < frame.Length)
            connection.Close("it does not read from the connection");
    }

    // Reads all whole frames; ends with NeedMore, or with what was wrong.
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
