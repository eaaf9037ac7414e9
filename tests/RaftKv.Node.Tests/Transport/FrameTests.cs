using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="PeerFrameCodec"/>.</summary>
public sealed class FrameTests
{
    private static readonly WireFormat Form = new(0xABCD1234, 1);
    private const int BodyMax = 1000;

    [Fact]
    public void Frames_round_trip_however_they_are_fragmented()
    {
        SplittableRandom random = new(3);
        for (int round = 0; round < 200; round++)
        {
            byte[] body = new byte[random.Next(BodyMax + 1)];
            random.NextBytes(body);
            byte[] frame = Sealed(body);
            int cut = random.Next(frame.Length);
            ReadOnlySequence<byte> part = new(frame.AsMemory(0, cut));
            Assert.Equal(FrameReadStatus.NeedMore, Read(ref part, out _, out _));
            ReadOnlySequence<byte> whole = InPieces(frame, random);
            Assert.Equal(FrameReadStatus.Done, Read(ref whole, out FrameKind kind, out byte[] read));
            Assert.Equal(FrameKind.Messages, kind);
            Assert.Equal(body, read);
            Assert.True(whole.IsEmpty);
        }
    }

    [Fact]
    public void Every_bit_flip_in_a_frame_is_detected()
    {
        byte[] frame = Sealed([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
        for (int bit = 0; bit < frame.Length * 8; bit++)
        {
            frame[bit / 8] ^= (byte)(1 << (bit % 8));
            ReadOnlySequence<byte> arrived = new(frame);
            Assert.NotEqual(FrameReadStatus.Done, Read(ref arrived, out _, out _));
            frame[bit / 8] ^= (byte)(1 << (bit % 8));
        }
    }

    [Theory]
    [InlineData("GET / HTTP/1.1", (int)FrameReadStatus.NotAFrame)]
    [InlineData("R", (int)FrameReadStatus.NeedMore)]
    [InlineData("RK\u0002", (int)FrameReadStatus.UnknownVersion)]
    public void Garbage_is_recognized_by_its_first_bytes(string text, int status)
    {
        ReadOnlySequence<byte> arrived = new(System.Text.Encoding.ASCII.GetBytes(text));
        Assert.Equal((FrameReadStatus)status, Read(ref arrived, out _, out _));
    }

    [Fact]
    public void A_frame_that_announces_two_gigabytes_is_rejected_before_its_body_arrives()
    {
        byte[] frame = Sealed([]);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(8), 0x8000_0000);
        ReadOnlySequence<byte> arrived = new(frame);
        Assert.Equal(FrameReadStatus.TooLarge, Read(ref arrived, out _, out _));
    }

    [Fact]
    public void A_frame_of_another_cluster_is_refused()
    {
        OutgoingFrameBuffer other = new(Form with { ClusterTag = Form.ClusterTag + 1 });
        other.AddFrame(FrameKind.Messages, [1]);
        ReadOnlySequence<byte> arrived = new(other.WrittenMemory);
        Assert.Equal(FrameReadStatus.WrongCluster, Read(ref arrived, out _, out _));
    }

    [Fact]
    public void A_handshake_round_trips_and_a_truncated_one_is_rejected()
    {
        byte[] body = Hello().Encode();
        HandshakeRequest read = HandshakeRequest.Decode(new ReadOnlySequence<byte>(body))!;
        Assert.Equal(("orders", new NodeId(1), new NodeId(2)), (read.ClusterId, read.From, read.To));
        Assert.Equal((ConnectionPurpose.Snapshot, WireFormat.VersionMax), (read.Purpose, read.WireVersionMax));
        // The last fields may be missing entirely: the address, which is empty here, and the formats.
        int[] missing = [body.Length - LogFormatRangeCodec.EncodedSize, body.Length - LogFormatRangeCodec.EncodedSize - 1];
        for (int length = 0; length < body.Length; length++)
            Assert.Equal(missing.Contains(length), HandshakeRequest.Decode(new ReadOnlySequence<byte>(body.AsMemory(0, length))) is not null);
    }

    [Fact]
    public void A_handshake_can_carry_the_address_of_its_sender()
    {
        byte[] body = new HandshakeRequest
        {
            ClusterId = "orders",
            From = new NodeId(1),
            To = new NodeId(2),
            Purpose = ConnectionPurpose.Messages,
            AdvertisedAddress = "db1:7000",
        }.Encode();
        Assert.Equal("db1:7000", HandshakeRequest.Decode(new ReadOnlySequence<byte>(body))!.AdvertisedAddress);
        Assert.Null(HandshakeRequest.Decode(new ReadOnlySequence<byte>(body.AsMemory(0, body.Length - LogFormatRangeCodec.EncodedSize - 1))));
    }

    [Fact]
    public void A_handshake_ends_with_the_log_formats_of_its_sender()
    {
        LogFormatRange formats = new(new LogFormat(1, 2), new LogFormat(3, 260));
        HandshakeRequest hello = new()
        {
            ClusterId = "c",
            From = new NodeId(1),
            To = new NodeId(2),
            Purpose = ConnectionPurpose.Messages,
            SupportedLogFormats = formats,
        };
        const string Before = "0100000000000000" + "0200000000000000" + "01010001" + "0163";
        Assert.Equal(Before + "00" + "0100020003000401", Convert.ToHexString(hello.Encode()));
        Assert.Equal(formats, HandshakeRequest.Decode(new ReadOnlySequence<byte>(hello.Encode()))!.SupportedLogFormats);
        Assert.Equal(LogFormatRange.First, HandshakeRequest.Decode(new ReadOnlySequence<byte>(Convert.FromHexString(Before)))!.SupportedLogFormats);
        byte[] downwards = Convert.FromHexString(Before + "00" + "0100020001000100");
        Assert.Null(HandshakeRequest.Decode(new ReadOnlySequence<byte>(downwards)));
        Assert.Equal("0100" + "0100020003000401", Convert.ToHexString(new HandshakeResponse(1, 0, formats).Encode()));
        Assert.Equal(new HandshakeResponse(1, 0, formats), HandshakeResponse.Decode(Convert.FromHexString("0100" + "0100020003000401")));
        Assert.Null(HandshakeResponse.Decode([1, 0, 9, 9]));
    }

    [Fact]
    public void Fields_that_a_later_version_appends_to_a_handshake_are_ignored()
    {
        HandshakeRequest hello = new()
        {
            ClusterId = "orders",
            From = new NodeId(1),
            To = new NodeId(2),
            Purpose = ConnectionPurpose.Messages,
            IdentityInfo = new MemberIdentityInfo(7, []),
        };
        Assert.Equal("orders", HandshakeRequest.Decode(new ReadOnlySequence<byte>([.. hello.Encode(), 1, 2, 3]))!.ClusterId);
        Assert.Equal(new HandshakeResponse(1, 0, LogFormatRange.First), HandshakeResponse.Decode([1, 0]));
        Assert.Equal(7, HandshakeResponse.Decode(
            [.. new HandshakeResponse(1, 0, LogFormatRange.First, new MemberIdentityInfo(7, [])).Encode(), 9, 9])?.IdentityInfo?.ProcessInstanceId);
    }

    [Fact]
    public void A_long_body_is_compressed_if_that_saves_space()
    {
        byte[] orderly = new byte[100_000];
        byte[] random = new byte[100_000];
        new SplittableRandom(1).NextBytes(random);
        Assert.InRange(LengthOf(orderly), 1, 1000);
        Assert.Equal(PeerFrameCodec.HeaderBytes + 100_000, LengthOf(random));
        Assert.Equal(PeerFrameCodec.HeaderBytes + 99, LengthOf(orderly[..99]));

        static int LengthOf(byte[] body)
        {
            OutgoingFrameBuffer buffer = new();
            buffer.BeginFrame();
            buffer.Write(body);
            buffer.EndFrame(FrameKind.Messages, Form, compressionThresholdBytes: 100);
            return buffer.Length;
        }
    }

    [Fact]
    public void Compressed_bodies_round_trip_and_malformed_ones_are_rejected()
    {
        SplittableRandom random = new(8);
        byte[] buffer = [];
        for (int round = 0; round < Seeds.QuickRounds(300); round++)
        {
            byte[] body = new byte[64 + random.Next(5000)];
            random.NextBytes(body.AsSpan(0, random.Next(body.Length)));
            byte[] compressed = new byte[body.Length];
            int length = FrameCompression.Compress(body, compressed);
            if (length == 0)
                continue;
            Assert.True(FrameCompression.TryDecompress(compressed.AsSpan(0, length), body.Length, ref buffer, out int restored));
            Assert.Equal(body, buffer[..restored]);
            Assert.False(FrameCompression.TryDecompress(compressed.AsSpan(0, length), body.Length - 1, ref buffer, out _));
            Assert.False(FrameCompression.TryDecompress(compressed.AsSpan(0, random.Next(length)), body.Length, ref buffer, out _));
            compressed[random.Next(length)] ^= (byte)(1 + random.Next(255));
            // Damage is either detected or changes the output. It never throws or writes past the end.
            FrameCompression.TryDecompress(compressed.AsSpan(0, length), body.Length, ref buffer, out _);
        }
    }

    [Fact]
    public void A_short_body_that_announces_a_large_size_allocates_nothing()
    {
        byte[] buffer = [];
        byte[] compressed = new byte[100];
        BinaryPrimitives.WriteUInt32LittleEndian(compressed, 50_000_000);
        Assert.False(FrameCompression.TryDecompress(compressed, int.MaxValue, ref buffer, out _));
        Assert.Empty(buffer);
    }

    private static HandshakeRequest Hello() => new()
    {
        ClusterId = "orders",
        From = new NodeId(1),
        To = new NodeId(2),
        Purpose = ConnectionPurpose.Snapshot,
    };

    private static byte[] Sealed(byte[] body)
    {
        OutgoingFrameBuffer written = new(Form);
        written.AddFrame(FrameKind.Messages, body);
        return written.WrittenMemory.ToArray();
    }

    private static FrameReadStatus Read(ref ReadOnlySequence<byte> arrived, out FrameKind kind, out byte[] body)
    {
        FrameReadStatus status = PeerFrameCodec.TryRead(ref arrived, Form, BodyMax, out kind, out ReadOnlySequence<byte> found);
        body = found.ToArray();
        return status;
    }

    private static ReadOnlySequence<byte> InPieces(byte[] bytes, SplittableRandom random)
    {
        Piece first = new(bytes.AsMemory(0, 0), 0);
        Piece last = first;
        for (int at = 0; at < bytes.Length;)
        {
            int length = Math.Min(bytes.Length - at, 1 + random.Next(20));
            last = last.Append(bytes.AsMemory(at, length));
            at += length;
        }
        return new ReadOnlySequence<byte>(first, 0, last, last.Memory.Length);
    }

    private sealed class Piece : ReadOnlySequenceSegment<byte>
    {
        public Piece(ReadOnlyMemory<byte> memory, long at)
        {
            Memory = memory;
            RunningIndex = at;
        }

        public Piece Append(ReadOnlyMemory<byte> memory)
        {
            Piece next = new(memory, RunningIndex + Memory.Length);
            Next = next;
            return next;
        }
    }
}
