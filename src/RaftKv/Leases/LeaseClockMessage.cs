using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>The datagrams that keep time across leader changes. Earlier releases ignore them.</summary>
/// <remarks>
/// <code>version: 1 byte (1), kind: 1 byte, the term of the leader concerned: 8 bytes, then varints:
/// 3, poll: the sender's local total time, the log entry of the last reading, the clock's running time and total time;
/// 4, wall clock: the poll's local time, milliseconds since 1970;
/// 5, handover: readings, as in a command.</code>
/// </remarks>
internal abstract record LeaseClockMessage(long Term)
{
    private const byte Version = 1;
    private const byte WallClockRequestKind = 3;
    private const byte WallClockResponseKind = 4;
    private const byte HandoverKind = 5;

    /// <summary>Returns null if the datagram is of another kind, or malformed.</summary>
    public static LeaseClockMessage? TryDecode(ReadOnlyMemory<byte> datagram)
    {
        if (datagram.Span is not [Version, >= WallClockRequestKind and <= HandoverKind and var kind, ..])
            return null;
        FieldReader reader = new(datagram[2..]);
        long term = reader.ReadInt64();
        LeaseClockMessage message = kind switch
        {
            WallClockRequestKind => new WallClockRequest(
                term, reader.ReadVarint(ClusterTime.MillisMax), reader.ReadVarint(long.MaxValue), ClusterTime.Read(ref reader)),
            WallClockResponseKind => new WallClockResponse(term, reader.ReadVarint(ClusterTime.MillisMax), reader.ReadVarint(ClusterTime.MillisMax)),
            _ => new DeadlineHandover(term, CommandCodec.ReadLeaseTimes(ref reader, ClusterTime.MillisMax)),
        };
        return reader.IsFullyRead ? message : null;
    }

    public ReadOnlyMemory<byte> Encode() => FieldWriter.MeasureAndWrite(writer =>
    {
        writer.WriteByte(Version);
        writer.WriteByte(this switch { WallClockRequest => WallClockRequestKind, WallClockResponse => WallClockResponseKind, _ => HandoverKind });
        writer.WriteInt64(Term);
        WriteFields(writer);
    });

    protected abstract void WriteFields(FieldWriter writer);

    /// <summary>The leader reports the cluster's clock to a voter, and requests its wall clock.</summary>
    public sealed record WallClockRequest(long Term, long RequestedAt, long ReadingLogIndex, ClusterTime LeaderClusterTime) : LeaseClockMessage(Term)
    {
        protected override void WriteFields(FieldWriter writer)
        {
            writer.WriteVarint(RequestedAt);
            writer.WriteVarint(ReadingLogIndex);
            LeaderClusterTime.Write(writer);
        }
    }

    /// <summary>The response to a poll.</summary>
    public sealed record WallClockResponse(long Term, long RequestedAt, long WallClockMillis) : LeaseClockMessage(Term)
    {
        protected override void WriteFields(FieldWriter writer)
        {
            writer.WriteVarint(RequestedAt);
            writer.WriteVarint(WallClockMillis);
        }
    }

    /// <summary>A former leader reports the remaining times of leases without a logged deadline to the leader of the next term.</summary>
    public sealed record DeadlineHandover(long Term, List<LeaseRemainingTime> RemainingTimes) : LeaseClockMessage(Term)
    {
        protected override void WriteFields(FieldWriter writer) => CommandCodec.WriteLeaseTimes(writer, RemainingTimes);
    }
}
