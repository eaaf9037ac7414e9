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
        HeartbeatResponse => sizeof(long),
        ReadIndexRequest => sizeof(long) + sizeof(long),
        ReadIndexResponse => sizeof(long) + sizeof(long) + sizeof(long),
        TransferRequest => sizeof(long),
        TimeoutNow => 0,
        SnapshotOffer m => SnapshotBodyCodec.Measure(m),
        SnapshotReport => sizeof(byte) + sizeof(long),
        AppendRequest append => AppendBodyCodec.Measure(append),
        ProposeRequest propose => ProposeBodyCodec.Measure(propose),
        ProposeResponse response => ProposeBodyCodec.Measure(response),
        _ => throw new UnreachableException(),
    };

    public static void Write(Message message, ref RaftWireWriter writer)
    {
        switch (message)
        {
            case PreVoteRequest m:
                writer.WritePosition(m.Last);
                break;
            case PreVoteResponse m:
                writer.WriteBool(m.Granted);
                break;
            case VoteRequest m:
                writer.WritePosition(m.Last);
                writer.WriteBool(m.Transfer);
                break;
            case VoteResponse m:
                writer.WriteBool(m.Granted);
                break;
            case AppendResponse m:
                writer.WriteInt64(m.Match.Value);
                break;
            case AppendRejection m:
                writer.WriteInt64(m.Previous.Value);
                writer.WritePosition(m.Hint);
                break;
            case Heartbeat m:
                writer.WriteInt64(m.Commit.Value);
                writer.WriteInt64(m.Round);
                writer.WriteBool(m.Quiesce);
                break;
            case HeartbeatResponse m:
                writer.WriteInt64(m.Round);
                break;
            case ReadIndexRequest m:
                writer.WriteInt64(m.Session);
                writer.WriteInt64(m.Sequence);
                break;
            case ReadIndexResponse m:
                writer.WriteInt64(m.Session);
                writer.WriteInt64(m.Sequence);
                writer.WriteInt64(m.Index.Value);
                break;
            case TransferRequest m:
                writer.WriteInt64(m.Target.Value);
                break;
            case TimeoutNow:
                break;
            case SnapshotOffer m:
                SnapshotBodyCodec.Write(m, ref writer);
                break;
            case SnapshotReport m:
                SnapshotBodyCodec.Write(m, ref writer);
                break;
            case AppendRequest m:
                AppendBodyCodec.Write(m, ref writer);
                break;
            case ProposeRequest m:
                ProposeBodyCodec.Write(m, ref writer);
                break;
            case ProposeResponse m:
                ProposeBodyCodec.Write(m, ref writer);
                break;
            default:
                throw new UnreachableException();
        }
    }

    /// <summary>Reads a body; null for a kind that is unknown.</summary>
    public static Message? Read(MessageKind kind, MessageHeader header, ref RaftWireReader reader) => kind switch
    {
        MessageKind.PreVoteRequest => new PreVoteRequest { Header = header, Last = reader.ReadPosition() },
        MessageKind.PreVoteResponse => new PreVoteResponse { Header = header, Granted = reader.ReadBool() },
        MessageKind.VoteRequest => new VoteRequest { Header = header, Last = reader.ReadPosition(), Transfer = reader.ReadBool() },
        MessageKind.VoteResponse => new VoteResponse { Header = header, Granted = reader.ReadBool() },
        MessageKind.AppendResponse => new AppendResponse { Header = header, Match = new LogIndex(reader.ReadInt64()) },
        MessageKind.AppendRejection => new AppendRejection
        {
            Header = header,
            Previous = new LogIndex(reader.ReadInt64()),
            Hint = reader.ReadPosition(),
        },
        MessageKind.Heartbeat => new Heartbeat
        {
            Header = header,
            Commit = new LogIndex(reader.ReadInt64()),
            Round = reader.ReadInt64(),
            Quiesce = reader.ReadBool(),
        },
        MessageKind.HeartbeatResponse => new HeartbeatResponse { Header = header, Round = reader.ReadInt64() },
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
