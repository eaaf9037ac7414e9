using System.Buffers;
using System.Buffers.Binary;

namespace RaftKv.Etcd.Listening;

/// <summary>The header of an HTTP/2 frame, and the framing of header blocks (RFC 9113, sections 4.1, 6.2 and 6.10).</summary>
internal readonly record struct Http2Frame(int PayloadBytes, byte Type, byte Flags, int StreamId)
{
    public const int HeaderBytes = 9;
    public const byte HeadersType = 1;
    public const byte ContinuationType = 9;

    private const byte EndHeadersFlag = 0x04;
    private const byte PaddedFlag = 0x08;
    private const byte PriorityFlag = 0x20;
    private const int PriorityBytes = 5;

    // Every server accepts frames of this size.
    private const int PayloadBytesMax = 16 * 1024;

    public int TotalBytes => HeaderBytes + PayloadBytes;

    public bool EndsHeaders => (Flags & EndHeadersFlag) != 0;

    private int PriorityOffset => HeaderBytes + ((Flags & PaddedFlag) != 0 ? 1 : 0);

    private int FragmentOffset => PriorityOffset + ((Flags & PriorityFlag) != 0 ? PriorityBytes : 0);

    public static Http2Frame Parse(ReadOnlySpan<byte> header) => new(
        (int)(BinaryPrimitives.ReadUInt32BigEndian(header) >> 8), header[3], header[4],
        BinaryPrimitives.ReadInt32BigEndian(header[5..]) & int.MaxValue);

    /// <summary>Returns the header block in a HEADERS frame and its CONTINUATION frames. It is empty if they are malformed.</summary>
    public static ReadOnlySpan<byte> JoinHeaderBlock(ReadOnlySpan<byte> frames)
    {
        Http2Frame first = Parse(frames);
        int paddingBytes = (first.Flags & PaddedFlag) != 0 && first.PayloadBytes > 0 ? frames[HeaderBytes] : 0;
        if (first.FragmentOffset > first.TotalBytes - paddingBytes)
            return [];
        ReadOnlySpan<byte> firstFragment = frames[first.FragmentOffset..(first.TotalBytes - paddingBytes)];
        if (first.EndsHeaders)
            return firstFragment;
        ArrayBufferWriter<byte> block = new(frames.Length);
        block.Write(firstFragment);
        for (ReadOnlySpan<byte> rest = frames[first.TotalBytes..]; !rest.IsEmpty;)
        {
            Http2Frame next = Parse(rest);
            if (next.StreamId != first.StreamId)
                return [];
            block.Write(rest[HeaderBytes..next.TotalBytes]);
            rest = rest[next.TotalBytes..];
        }
        return block.WrittenSpan;
    }

    /// <summary>Returns frames like the given ones, but with another header block and without padding.</summary>
    public static ReadOnlyMemory<byte> ReplaceHeaderBlock(ReadOnlySpan<byte> frames, ReadOnlySpan<byte> block)
    {
        Http2Frame first = Parse(frames);
        ReadOnlySpan<byte> rest = [.. frames[first.PriorityOffset..first.FragmentOffset], .. block];
        ArrayBufferWriter<byte> output = new();
        (byte type, int flags) = (HeadersType, first.Flags & ~(PaddedFlag | EndHeadersFlag));
        for (; !rest.IsEmpty; (type, flags) = (ContinuationType, 0))
        {
            int length = Math.Min(rest.Length, PayloadBytesMax);
            Span<byte> header = output.GetSpan(HeaderBytes);
            BinaryPrimitives.WriteInt32BigEndian(header, (length << 8) | type);
            header[4] = (byte)(length == rest.Length ? flags | EndHeadersFlag : flags);
            BinaryPrimitives.WriteInt32BigEndian(header[5..], first.StreamId);
            output.Advance(HeaderBytes);
            output.Write(rest[..length]);
            rest = rest[length..];
        }
        return output.WrittenMemory;
    }
}
