using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>The datagrams that keep time across leader changes. Earlier releases ignore them.</summary>
/// <remarks>
/// <code>version: 1 byte (1), kind: 1 byte, the term of the leader concerned: 8 bytes, then varints:
/// 3, poll: the sender's local total time, the log entry of the last reading, the clock's running time and total time;
/// 4, wall clock: the poll's local time, milliseconds since 1970;
/// 5, handover: readings, as in a command.</code>
/// </remarks>
internal abstract record ClockMessage(long Term)
{
    private const byte Version = 1;
    private const byte PollKind = 3;
    private const byte WallClockKind = 4;
    private const byte HandoverKind = 5;

    /// <summary>Returns null if the datagram is of another kind, or malformed.</summary>
    public static ClockMessage? Read(ReadOnlyMemory<byte> datagram)
    {
        if (datagram.Span is not [Version, >= PollKind and <= HandoverKind and var kind, ..])
            return null;
        FieldReader reader = new(datagram[2..]);
        long term = reader.Fixed();
        ClockMessage message = kind switch
        {
            PollKind => new Poll(term, reader.Varint(ClockTime.MillisMax), reader.Varint(long.MaxValue), ClockTime.Read(ref reader)),
            WallClockKind => new WallClock(term, reader.Varint(ClockTime.MillisMax), reader.Varint(ClockTime.MillisMax)),
            _ => new Handover(term, CommandCodec.ReadReadings(ref reader, ClockTime.MillisMax)),
        };
        return reader.Complete ? message : null;
    }

    public ReadOnlyMemory<byte> Encode() => FieldWriter.Write(writer =>
    {
        writer.Byte(Version);
        writer.Byte(this switch { Poll => PollKind, WallClock => WallClockKind, _ => HandoverKind });
        writer.Fixed(Term);
        WriteFields(writer);
    });

    protected abstract void WriteFields(FieldWriter writer);

    /// <summary>The leader reports the cluster's clock to a voter, and requests its wall clock.</summary>
    public sealed record Poll(long Term, long RequestedAt, long Index, ClockTime Clock) : ClockMessage(Term)
    {
        protected override void WriteFields(FieldWriter writer)
        {
            writer.Varint(RequestedAt);
            writer.Varint(Index);
            Clock.Write(writer);
        }
    }

    /// <summary>The response to a poll.</summary>
    public sealed record WallClock(long Term, long RequestedAt, long Millis) : ClockMessage(Term)
    {
        protected override void WriteFields(FieldWriter writer)
        {
            writer.Varint(RequestedAt);
            writer.Varint(Millis);
        }
    }

    /// <summary>A former leader reports the remaining times of leases without a logged deadline to the leader of the next term.</summary>
    public sealed record Handover(long Term, List<LeaseReading> Readings) : ClockMessage(Term)
    {
        protected override void WriteFields(FieldWriter writer) => CommandCodec.WriteReadings(writer, Readings);
    }
}
