using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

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
        Span<byte> header = frames.GetSpan(HeaderBytes + MissingRangeBytes);
        header[0] = kind;
        BinaryPrimitives.WriteInt64LittleEndian(header[1..], message.Group.Value);
        if (hole is { } missingRange)
            WriteMissingRange(header[HeaderBytes..], missingRange);
        frames.Advance(HeaderBytes + (hole is null ? 0 : MissingRangeBytes));
        if (message is RepairAnswer repairResponse)
        {
            foreach (Entry entry in repairResponse.Entries.Span)
                Add(frames, entry);
        }
    }

    /// <summary>Decodes a body and copies the payloads. Returns null if the body is malformed.</summary>
    public static RepairNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderBytes || BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]) is < 0)
            return null;
        GroupId group = new(BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]));
        byte kind = bytes[0];
        bytes = bytes[HeaderBytes..];
        if (kind == WaitKind)
            return bytes.IsEmpty ? new RepairWait(group) : null;
        if (kind is not (RequestKind or ResponseKind) || bytes.Length < MissingRangeBytes || ReadMissingRange(bytes) is not { } hole)
            return null;
        bytes = bytes[MissingRangeBytes..];
        if (kind == RequestKind)
            return bytes.IsEmpty ? new RepairAsk(group, hole) : null;
        return TryReadEntries(bytes, out List<Entry> entries) ? new RepairAnswer(group, hole, entries.ToArray()) : null;
    }

    private static void Add(IBufferWriter<byte> frames, Entry entry)
    {
        int length = EntryHeaderBytes + entry.Payload.Length;
        Span<byte> bytes = frames.GetSpan(length);
        LogPositionCodec.Encode(bytes, entry.Position);
        bytes[LogPositionCodec.EncodedSize] = (byte)entry.Kind;
        BinaryPrimitives.WriteInt32LittleEndian(bytes[17..], entry.Payload.Length);
        entry.Payload.Span.CopyTo(bytes[EntryHeaderBytes..]);
        frames.Advance(length);
    }

    private static void WriteMissingRange(Span<byte> bytes, LogHole hole)
    {
        BinaryPrimitives.WriteInt64LittleEndian(bytes, hole.First.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[8..], hole.Last.Value);
        LogPositionCodec.Encode(bytes[16..], hole.Anchor);
    }

    private static LogHole? ReadMissingRange(ReadOnlySpan<byte> bytes)
    {
        long firstIndex = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        long lastIndex = BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]);
        if (firstIndex < 1 || lastIndex < firstIndex || LogPositionCodec.Decode(bytes[16..]) is not { } anchor)
            return null;
        bool isAnchorValid = anchor.Index.Value >= lastIndex && anchor.Index.Value - lastIndex <= 1;
        return isAnchorValid ? new LogHole(new LogIndex(firstIndex), new LogIndex(lastIndex), anchor) : null;
    }

    private static bool TryReadEntries(ReadOnlySpan<byte> bytes, out List<Entry> entries)
    {
        entries = [];
        while (!bytes.IsEmpty)
        {
            if (bytes.Length < EntryHeaderBytes || LogPositionCodec.Decode(bytes) is not { } position)
                return false;
            EntryKind kind = (EntryKind)bytes[LogPositionCodec.EncodedSize];
            int length = BinaryPrimitives.ReadInt32LittleEndian(bytes[17..]);
            bytes = bytes[EntryHeaderBytes..];
            if (!Enum.IsDefined(kind) || length < 0 || length > bytes.Length)
                return false;
            entries.Add(new Entry(position, kind, bytes[..length].ToArray()));
            bytes = bytes[length..];
        }
        return true;
    }
}
