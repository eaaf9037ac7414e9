using System.Diagnostics;

namespace RaftKv.Raft.Messages;

/// <summary>Encodes and decodes the body of each kind of message.</summary>
internal static class MessageBodyCodec
{
    private const int PositionBytes = 2 * sizeof(long);

    public static int Measure(Message message) => message switch
    {
        PreVoteRequest => PositionBytes,
        PreVoteResponse => sizeof(byte),
        VoteRequest => PositionBytes + sizeof(byte),
        VoteResponse => sizeof(byte),
        AppendResponse => sizeof(long),
        AppendRejection => sizeof(long) + PositionBytes,
        Heartbeat => sizeof(long) + sizeof(long) + sizeof(byte),
        HeartbeatResponse response => sizeof(long) + (response.Durable is null ? 0 : sizeof(long)),
        ReadIndexRequest => sizeof(long) + sizeof(long),
        ReadIndexResponse or DurabilityReport => sizeof(long) + sizeof(long) + sizeof(long),
        TransferRequest => sizeof(long),
        TimeoutNow => 0,
        SnapshotOffer offer => SnapshotBodyCodec.Measure(offer),
        SnapshotReport => sizeof(byte) + sizeof(long),
        AppendRequest append => AppendBodyCodec.Measure(append),
        ProposeRequest propose => ProposeBodyCodec.Measure(propose),
        ProposeResponse response => ProposeBodyCodec.Measure(response),
    };

    public static void Write(Message message, ref RaftWireWriter writer)
    {
        switch (message)
        {
            case PreVoteRequest typedMessage:
                writer.WriteLogPosition(typedMessage.Last);
                break;
            case PreVoteResponse typedMessage:
                writer.WriteBool(typedMessage.Granted);
                break;
            case VoteRequest typedMessage:
                writer.WriteLogPosition(typedMessage.Last);
                writer.WriteBool(typedMessage.Transfer);
                break;
            case VoteResponse typedMessage:
                writer.WriteBool(typedMessage.Granted);
                break;
            case AppendResponse typedMessage:
                writer.WriteInt64(typedMessage.Match.Value);
                break;
            case AppendRejection typedMessage:
                writer.WriteInt64(typedMessage.Previous.Value);
                writer.WriteLogPosition(typedMessage.Hint);
                break;
            case Heartbeat typedMessage:
                writer.WriteInt64(typedMessage.Commit.Value);
                writer.WriteInt64(typedMessage.Round);
                writer.WriteBool(typedMessage.Quiesce);
                break;
            case HeartbeatResponse typedMessage:
                writer.WriteInt64(typedMessage.Round);
                if (typedMessage.Durable is { } durableIndex)
                    writer.WriteInt64(durableIndex.Value);
                break;
            case ReadIndexRequest typedMessage:
                writer.WriteInt64(typedMessage.Session);
                writer.WriteInt64(typedMessage.Sequence);
                break;
            case ReadIndexResponse typedMessage:
                writer.WriteInt64(typedMessage.Session);
                writer.WriteInt64(typedMessage.Sequence);
                writer.WriteInt64(typedMessage.Index.Value);
                break;
            case DurabilityReport typedMessage:
                writer.WriteInt64(typedMessage.Session);
                writer.WriteInt64(typedMessage.Sequence);
                writer.WriteInt64(typedMessage.Index.Value);
                break;
            case TransferRequest typedMessage:
                writer.WriteInt64(typedMessage.Target.Value);
                break;
            case TimeoutNow:
                break;
            case SnapshotOffer typedMessage:
                SnapshotBodyCodec.Write(typedMessage, ref writer);
                break;
            case SnapshotReport typedMessage:
                SnapshotBodyCodec.Write(typedMessage, ref writer);
                break;
            case AppendRequest typedMessage:
                AppendBodyCodec.Write(typedMessage, ref writer);
                break;
            case ProposeRequest typedMessage:
                ProposeBodyCodec.Write(typedMessage, ref writer);
                break;
            case ProposeResponse typedMessage:
                ProposeBodyCodec.Write(typedMessage, ref writer);
                break;
            default:
                throw new UnreachableException();
        }
    }

    /// <summary>Reads a body; null for a kind that is unknown.</summary>
    public static Message? Read(MessageKind kind, MessageHeader header, ref RaftWireReader reader) => kind switch
    {
        MessageKind.PreVoteRequest => new PreVoteRequest { Header = header, Last = reader.ReadLogPosition() },
        MessageKind.PreVoteResponse => new PreVoteResponse { Header = header, Granted = reader.ReadBool() },
        MessageKind.VoteRequest => new VoteRequest { Header = header, Last = reader.ReadLogPosition(), Transfer = reader.ReadBool() },
        MessageKind.VoteResponse => new VoteResponse { Header = header, Granted = reader.ReadBool() },
        MessageKind.AppendResponse => new AppendResponse { Header = header, Match = new LogIndex(reader.ReadInt64()) },
        MessageKind.AppendRejection => new AppendRejection
        {
            Header = header,
            Previous = new LogIndex(reader.ReadInt64()),
            Hint = reader.ReadLogPosition(),
        },
        MessageKind.Heartbeat => new Heartbeat
        {
            Header = header,
            Commit = new LogIndex(reader.ReadInt64()),
            Round = reader.ReadInt64(),
            Quiesce = reader.ReadBool(),
        },
        MessageKind.HeartbeatResponse => new HeartbeatResponse
        {
            Header = header,
            Round = reader.ReadInt64(),
            Durable = reader.IsAtEnd ? null : new LogIndex(reader.ReadInt64()),
        },
        MessageKind.ReadIndexRequest => new ReadIndexRequest
        {
            Header = header,
            Session = reader.ReadInt64(),
            Sequence = reader.ReadInt64(),
        },
        MessageKind.ReadIndexResponse => new ReadIndexResponse
        {
            Header = header,
            Session = reader.ReadInt64(),
            Sequence = reader.ReadInt64(),
            Index = new LogIndex(reader.ReadInt64()),
        },
        MessageKind.DurabilityReport => new DurabilityReport
        {
            Header = header,
            Session = reader.ReadInt64(),
            Sequence = reader.ReadInt64(),
            Index = new LogIndex(reader.ReadInt64()),
        },
        MessageKind.TransferRequest => new TransferRequest { Header = header, Target = new NodeId(reader.ReadInt64()) },
        MessageKind.TimeoutNow => new TimeoutNow { Header = header },
        MessageKind.SnapshotOffer => SnapshotBodyCodec.ReadOffer(header, ref reader),
        MessageKind.SnapshotReport => SnapshotBodyCodec.ReadReport(header, ref reader),
        MessageKind.AppendRequest => AppendBodyCodec.Read(header, ref reader),
        MessageKind.ProposeRequest => ProposeBodyCodec.ReadRequest(header, ref reader),
        MessageKind.ProposeResponse => ProposeBodyCodec.ReadResponse(header, ref reader),
        _ => null,
    };
}
