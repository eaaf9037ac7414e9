using System.Buffers;
using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The body of <see cref="FrameKind.Repair"/>: the kind (1 byte: 1 request, 2 response, 3 wait) and the group (8 bytes). A request and a response
/// continue with the first and last missing index and the anchor's term and index (8 bytes each). A response then has any number of entries: term and
/// index (8 bytes each), kind (1 byte), length (4 bytes) and payload.
/// </summary>
internal static class LogRepairFrameCodec
{
    private const byte RequestKind = 1;
    private const byte ResponseKind = 2;
    private const byte WaitKind = 3;
    private const int HeaderBytes = 9;
    private const int MissingRangeBytes = 32;
    private const int EntryHeaderBytes = 21;

    public static void Add(OutgoingFrameBuffer frames, RepairNotice message)
    {
        frames.BeginFrame();
        Write(frames, message);
        frames.EndFrame(FrameKind.Repair);
    }

    public static void Write(IBufferWriter<byte> frames, RepairNotice message)
    {
        (byte kind, LogHole? hole) = message switch
        {
            RepairAsk request => (RequestKind, request.Hole),
            RepairAnswer response => (ResponseKind, response.Hole),
            _ => (WaitKind, (LogHole?)null),
        };
        RaftWireWriter writer = new(frames.GetSpan(HeaderBytes + MissingRangeBytes));
        writer.WriteByte(kind);
        writer.WriteInt64(message.Group.Value);
        if (hole is { } missingRange)
        {
            writer.WriteInt64(missingRange.First.Value);
            writer.WriteInt64(missingRange.Last.Value);
            writer.WriteLogPosition(missingRange.Anchor);
        }
        frames.Advance(writer.BytesWritten);
        if (message is RepairAnswer repairResponse)
        {
            foreach (Entry entry in repairResponse.Entries.Span)
                Add(frames, entry);
        }
    }

    /// <summary>Decodes a body and copies the payloads. Returns null if the body is malformed.</summary>
    public static RepairNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        RaftWireReader reader = new(bytes);
        byte kind = reader.ReadByte();
        GroupId group = new(reader.ReadInt64());
        RepairNotice? notice = kind switch
        {
            WaitKind => new RepairWait(group),
            RequestKind when ReadMissingRange(ref reader) is { } hole => new RepairAsk(group, hole),
            ResponseKind when ReadMissingRange(ref reader) is { } hole && ReadEntries(ref reader) is { } entries =>
                new RepairAnswer(group, hole, entries),
            _ => null,
        };
        return reader.HasFailed || !reader.IsAtEnd || group.Value < 0 ? null : notice;
    }

    private static void Add(IBufferWriter<byte> frames, Entry entry)
    {
        RaftWireWriter writer = new(frames.GetSpan(EntryHeaderBytes + entry.Payload.Length));
        writer.WriteLogPosition(entry.Position);
        writer.WriteByte((byte)entry.Kind);
        writer.WriteLengthPrefixedBytes(entry.Payload.Span);
        frames.Advance(writer.BytesWritten);
    }

    private static LogHole? ReadMissingRange(ref RaftWireReader reader)
    {
        long firstIndex = reader.ReadInt64();
        long lastIndex = reader.ReadInt64();
        LogPosition anchor = reader.ReadLogPosition();
        if (firstIndex < 1 || lastIndex < firstIndex || !anchor.CanBelongToEntry)
            return null;
        bool isAnchorValid = anchor.Index.Value >= lastIndex && anchor.Index.Value - lastIndex <= 1;
        return isAnchorValid ? new LogHole(new LogIndex(firstIndex), new LogIndex(lastIndex), anchor) : null;
    }

    private static Entry[]? ReadEntries(ref RaftWireReader reader)
    {
        List<Entry> entries = [];
        while (!reader.IsAtEnd)
        {
            Entry entry = new(reader.ReadLogPosition(), (EntryKind)reader.ReadByte(), reader.ReadLengthPrefixedBytes());
            if (reader.HasFailed || !entry.Position.CanBelongToEntry || !Enum.IsDefined(entry.Kind))
                return null;
            entries.Add(entry);
        }
        return [.. entries];
    }
}
