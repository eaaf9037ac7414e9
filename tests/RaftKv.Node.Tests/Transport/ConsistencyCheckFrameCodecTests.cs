using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="ConsistencyCheckFrameCodec"/>.</summary>
public sealed class ConsistencyCheckFrameCodecTests
{
    private static readonly LogPosition Position = new(new Term(3), new LogIndex(8));
    private static readonly GroupId Group = new(9);

    [Fact]
    public void Digests_and_verdicts_round_trip()
    {
        byte[] digest = [.. Enumerable.Range(1, SliceDigest.BytesMax).Select(number => (byte)number)];
        SliceNotice slice = Assert.IsType<SliceNotice>(Back(new SliceNotice(Group, Position, long.MinValue, digest)));
        Assert.Equal((Group, Position, long.MinValue), (slice.Group, slice.Position, slice.Incarnation));
        Assert.Equal(digest, slice.Digest.ToArray());
        Assert.True(Assert.IsType<SliceNotice>(Back(new SliceNotice(Group, Position, 1, default))).Digest.IsEmpty);
        VerdictNotice verdict = Assert.IsType<VerdictNotice>(Back(new VerdictNotice(Group, Position, digest)));
        Assert.Equal((Group, Position), (verdict.Group, verdict.Position));
        Assert.Equal(digest, verdict.Digest.ToArray());
    }

    [Fact]
    public void Malformed_bytes_are_rejected_without_an_exception()
    {
        byte[] body = Body(new SliceNotice(Group, Position, 7, new byte[32]));
        FrameBody.DecodeDamaged(body, static bytes => ConsistencyCheckFrameCodec.Decode(bytes));
        Assert.Null(ConsistencyCheckFrameCodec.Decode([]));
        Assert.Null(ConsistencyCheckFrameCodec.Decode(body.AsSpan(0, 32)));
        Assert.Null(ConsistencyCheckFrameCodec.Decode([.. body, .. new byte[SliceDigest.BytesMax]]));
        Assert.Null(Back(new VerdictNotice(Group, Position, default)));
    }

    private static AttestationNotice? Back(AttestationNotice notice) => ConsistencyCheckFrameCodec.Decode(Body(notice));

    private static byte[] Body(AttestationNotice notice) =>
        FrameBody.Of(FrameKind.ConsistencyCheck, frames => ConsistencyCheckFrameCodec.AddFrame(frames, notice));
}
