using System.Buffers;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Describes the bytes of each frame body, and how the body is read when it is intact, shortened, lengthened or changed.</summary>
internal static class BodyRecord
{
    private const string Refused = "refused";

    private static readonly GroupId Group = new(0x0107);
    private static readonly LogFormatRange Formats = new(new LogFormat(1, 2), new LogFormat(0x0103, 0x0204));
    private static readonly LogHole Hole = new(new LogIndex(5), new LogIndex(7), Position(3, 8));

    private static readonly MemberIdentityInfo Identity = new(-77, [new(new GroupId(0), 11, -12), new(Group, 13, 14)])
    {
        OriginsDigest = -15,
        Sequence = 16,
    };

    public static IEnumerable<string> Lines() =>
    [
        .. Describe("hello", Hello(2, ConnectionPurpose.Messages, "db1:7001", Identity), ReadHello, HandshakeRequest.BodyBytesMax),
        .. Describe("hello of an operator", Hello(0, ConnectionPurpose.Operator, "", null), ReadHello),
        .. Describe("welcome", new HandshakeResponse(1, 5, Formats, Identity).Encode(), ReadWelcome),
        .. Describe("welcome without an identity", new HandshakeResponse(1, 5, Formats).Encode(), ReadWelcome),
        .. Describe("identity update", Body(frames => MemberIdentityInfo.AddFrame(frames, Identity)), ReadIdentity),
        .. Describe("applied indexes", Body(frames => AppliedIndexFrameCodec.AddFrame(frames, [(default, new(9)), (Group, new(300))])), ReadApplied),
        .. Describe("configuration", ConfigurationFrameCodec.Encode(new(Group, new LogIndex(9), true, Configuration.Of(1, 2))), ReadConfiguration),
        .. Describe("member's digest", Body(new SliceNotice(Group, Position(3, 8), -4, "hash"u8.ToArray())), ReadDigest, 33 + SliceDigest.BytesMax),
        .. Describe("majority's digest", Body(new VerdictNotice(Group, Position(3, 8), "hash"u8.ToArray())), ReadDigest),
        .. Describe("datagram", Body(frames => DatagramFrameCodec.AddFrame(frames, Group, "ping"u8)), ReadDatagram, 8 + IRaftNode.DatagramBytesMax),
        .. Describe("repair request", Body(new RepairAsk(Group, Hole)), ReadRepair),
        .. Describe("repair wait", Body(new RepairWait(Group)), ReadRepair),
        .. Describe("repair response", Body(new RepairAnswer(Group, Hole, Entries())), ReadRepair),
        .. Describe("replacement", Request(MembershipChange.Replace(new NodeId(1), new NodeId(4), new DnsEndPoint("db4", 7004))), ReadRequest),
        .. Describe("forced removal", Request(MembershipChange.Remove(new NodeId(4)).Force()), ReadRequest),
        .. Describe("membership response", Response("né").Encode(), ReadResponse),
        $"membership response whose reason is cut: {Digest(Response(new string('é', MembershipResponse.BodyBytesMax) + "!").Encode())}",
    ];

    private static IEnumerable<string> Describe(string name, byte[] body, Func<byte[], string?> decode, int? bytesMax = null)
    {
        string Read(byte[] bytes) => decode(bytes) ?? Refused;

        yield return $"{name}, {body.Length} bytes";
        foreach (byte[] row in body.Chunk(48))
            yield return $"  {Convert.ToHexString(row)}";
        // A length is listed if it is read differently from the one before it. The lengthened bodies are filled with ones.
        string? previous = null;
        foreach (int length in (int[])[.. Enumerable.Range(0, body.Length + 3), body.Length + 8, body.Length + 16, body.Length + 24,
            .. bytesMax is { } limit ? [limit, limit + 1] : Array.Empty<int>()])
        {
            string reading = Read([.. body.Concat(Enumerable.Repeat((byte)1, length)).Take(length)]);
            if (reading != previous)
                yield return $"  from {length}: {reading}";
            previous = reading;
        }
        // One mark for each byte: - refused, = read as before, ~ read differently.
        foreach (byte value in (byte[])[0, 1, 2, 0x80, 0xFF])
        {
            string[] readings = [.. Enumerable.Range(0, body.Length).Select(at => Read([.. body[..at], value, .. body[(at + 1)..]]))];
            string marks = string.Concat(readings.Select(reading => reading == Refused ? '-' : reading == Read(body) ? '=' : '~'));
            yield return $"  {value:X2} {marks} {Digest(Encoding.UTF8.GetBytes(string.Join('\n', readings)))}";
        }
    }

    private static LogPosition Position(long term, long index) => new(new Term(term), new LogIndex(index));

    private static Entry[] Entries() => [new(Position(2, 5), EntryKind.Command, "put"u8.ToArray()), new(Position(3, 6), EntryKind.Noop, default)];

    private static byte[] Hello(long to, ConnectionPurpose purpose, string address, MemberIdentityInfo? identity) => new HandshakeRequest
    {
        ClusterId = "shop",
        From = new NodeId(1),
        To = new NodeId(to),
        Purpose = purpose,
        WireVersionMin = 1,
        WireVersionMax = 3,
        FeatureFlags = 5,
        AdvertisedAddress = address,
        SupportedLogFormats = Formats,
        IdentityInfo = identity,
    }.Encode();

    private static byte[] Request(MembershipChange change) => new MembershipRequest(Group, change).Encode();

    private static MembershipResponse Response(string reason) => new(MembershipResponseStatus.NotLeader, new NodeId(3), "db3:703", reason);

    private static byte[] Body(AttestationNotice notice) => Body(frames => ConsistencyCheckFrameCodec.AddFrame(frames, notice));

    private static byte[] Body(RepairNotice notice) => Body(frames => LogRepairFrameCodec.Add(frames, notice));

    private static byte[] Body(Action<OutgoingFrameBuffer> addFrame)
    {
        OutgoingFrameBuffer frames = new();
        addFrame(frames);
        return frames.WrittenMemory[PeerFrameCodec.HeaderBytes..].ToArray();
    }

    private static string? ReadHello(byte[] body) => HandshakeRequest.Decode(new ReadOnlySequence<byte>(body)) is not { } hello ? null
        : $"{hello.From.Value}>{hello.To.Value} {hello.WireVersionMin}-{hello.WireVersionMax} {hello.FeatureFlags} {(byte)hello.Purpose} "
            + $"{Text(hello.ClusterId)} {Text(hello.AdvertisedAddress)} {hello.SupportedLogFormats} {Text(hello.IdentityInfo)}";

    private static string? ReadWelcome(byte[] body) => HandshakeResponse.Decode(body) is not { } welcome ? null
        : $"{welcome.WireVersion} {welcome.FeatureFlags} {welcome.SupportedLogFormats} {Text(welcome.IdentityInfo)}";

    private static string? ReadIdentity(byte[] body) => MemberIdentityInfo.TryDecode(body, out MemberIdentityInfo? identity) ? Text(identity) : null;

    private static string? ReadApplied(byte[] body)
    {
        List<(GroupId, LogIndex)> indexes = [];
        return AppliedIndexFrameCodec.TryDecode(body, indexes) ? $"[{string.Join(' ', indexes)}]" : null;
    }

    private static string? ReadConfiguration(byte[] body) => ConfigurationFrameCodec.Decode(body) is not { } notice ? null
        : $"{notice.Group} {notice.Index} {notice.IsCommitted} {Digest(ConfigurationCodec.Encode(notice.Configuration))}";

    private static string? ReadDigest(byte[] body) => ConsistencyCheckFrameCodec.Decode(body) is not { } notice ? null
        : $"{notice.Group} {notice.Position} {(notice is SliceNotice slice ? $"{slice.Incarnation}" : "majority")} {Digest(notice.Digest.Span)}";

    private static string? ReadDatagram(byte[] body) =>
        DatagramFrameCodec.Decode(body) is var (group, datagram) ? $"{group} {Digest(datagram)}" : null;

    private static string? ReadRepair(byte[] body) => LogRepairFrameCodec.Decode(body) switch
    {
        null => null,
        RepairAsk request => $"request {request.Group} {Text(request.Hole)}",
        RepairAnswer response => $"response {response.Group} {Text(response.Hole)}"
            + string.Concat(response.Entries.ToArray().Select(entry => $" ({entry.Position} {entry.Kind} {Digest(entry.Payload.Span)})")),
        var wait => $"wait {wait.Group}",
    };

    private static string? ReadRequest(byte[] body) => MembershipRequest.Decode(body) is not { Change: var change } request ? null
        : $"{request.Group} {change.WireKindWithFlags} {change.Node.Value} {change.ReplacedNode.Value} {Text(change.Address)}";

    private static string? ReadResponse(byte[] body) => MembershipResponse.Decode(body) is not { } response ? null
        : $"{(byte)response.Status} {response.Leader.Value} {Text(response.LeaderAddress)} {Text(response.Reason)}";

    private static string Text(string? text) => text is null ? "null" : $"'{Uri.EscapeDataString(text)}'";

    private static string Text(LogHole hole) => $"{hole.First}-{hole.Last} {hole.Anchor}";

    private static string Text(MemberIdentityInfo? identity) => identity is null ? "no identity"
        : $"{identity.ProcessInstanceId} [{string.Join(' ', identity.Groups.Select(row => $"{row.Group}:{row.Identity}:{row.Incarnation}"))}] "
            + $"{identity.OriginsDigest} {identity.Sequence}";

    private static string Digest(ReadOnlySpan<byte> bytes) => $"{bytes.Length}#{Convert.ToHexString(SHA256.HashData(bytes), 0, 4)}";
}
