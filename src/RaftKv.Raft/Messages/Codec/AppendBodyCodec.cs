namespace RaftKv.Raft.Messages;

/// <summary>The body of an append request: previous position, commit index, then per entry its position, kind and payload.</summary>
internal static class AppendBodyCodec
{
    private const int FixedFieldsBytes = 3 * sizeof(long) + sizeof(int);
    private const int EntryBytesMin = 2 * sizeof(long) + sizeof(byte) + sizeof(int);

    public static int Measure(AppendRequest request)
    {
        int encodedSize = FixedFieldsBytes;
        foreach (Entry entry in request.Entries.Span)
            encodedSize = checked(encodedSize + EntryBytesMin + entry.Payload.Length);
        return encodedSize;
    }

    public static void Write(AppendRequest request, ref RaftWireWriter writer)
    {
        writer.WriteLogPosition(request.Previous);
        writer.WriteInt64(request.Commit.Value);
        writer.WriteCount(request.Entries.Length);
        foreach (Entry entry in request.Entries.Span)
        {
            writer.WriteLogPosition(entry.Position);
            writer.WriteByte((byte)entry.Kind);
            writer.WriteLengthPrefixedBytes(entry.Payload.Span);
        }
    }

    /// <summary>Sums the payload sizes of the next entries, up to a limit.</summary>
    /// <param name="reader">A reader positioned at the first entry's payload length.</param>
    /// <param name="entriesLeft">How many entries are left.</param>
    /// <param name="bytesMax">The limit on the sum. The entry that would exceed it is not counted.</param>
    public static int MeasurePayloads(RaftWireReader reader, int entriesLeft, int bytesMax)
    {
        int totalPayloadBytes = 0;
        for (int i = 0; i < entriesLeft && !reader.HasFailed; i++)
        {
            int length = reader.SkipLengthPrefixedBytes();
            if (totalPayloadBytes + length > bytesMax)
                break;
            totalPayloadBytes += length;
            reader.ReadLogPosition();
            reader.ReadByte();
        }
        return totalPayloadBytes;
    }

    public static AppendRequest Read(MessageHeader header, ref RaftWireReader reader)
    {
        LogPosition previousPosition = reader.ReadLogPosition();
        LogIndex commitIndex = new(reader.ReadInt64());
        Entry[] entries = new Entry[reader.ReadCount(EntryBytesMin)];
        PayloadAllocator allocator = new();
        for (int i = 0; i < entries.Length; i++)
            entries[i] = new Entry(reader.ReadLogPosition(), (EntryKind)reader.ReadByte(), allocator.CopyNextPayload(ref reader, entries.Length - i));
        return new AppendRequest
        {
            Header = header,
            Previous = previousPosition,
            Commit = commitIndex,
            Entries = entries,
        };
    }
}
