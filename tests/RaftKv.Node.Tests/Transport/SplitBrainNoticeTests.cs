using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: docs/internals/wire.md, "Histories".</summary>
public sealed class SplitBrainNoticeTests
{
    private const string Encoded = "05" + "0100000000000000" + "0200000000000000" + "0300000000000000" + "0400000000000000" + "0500000000000000"
        + "0600000000000000" + "05656D707479" + "0100" + "0700000000000000";

    private static readonly SplitBrainNotice Notice = new(SplitBrainNoticeKind.Response, new Term(1), new NodeId(2))
    {
        Session = 3,
        CommittedIndex = new LogIndex(4),
        Identity = 5,
        AloneSince = new LogIndex(6),
        Origin = GroupOrigin.Empty,
        Voters = [new NodeId(7)],
    };

    [Fact]
    public void A_notice_has_the_documented_bytes_and_may_be_extended()
    {
        Assert.Equal(Encoded, Convert.ToHexString(Notice.Encode()));
        Assert.Equal(Notice.Encode(), SplitBrainNotice.Decode([.. Notice.Encode(), 9])!.Encode());
    }

    [Fact]
    public void A_truncated_notice_and_an_origin_that_is_no_file_name_are_dropped()
    {
        byte[] bytes = Notice.Encode();

        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Null(SplitBrainNotice.Decode(bytes.AsSpan(0, length))));
        Assert.Null(SplitBrainNotice.Decode((Notice with { Origin = new GroupOrigin("a/b") }).Encode()));
    }

    [Theory]
    [InlineData("090000000000000000", true)]
    [InlineData("090000000000000000" + "0700000000000000", true)]
    [InlineData("090000000000000000" + "0700000000000000" + "0100000000000000", false)]
    public void A_statement_without_a_sequence_is_from_an_unsupported_release(string encoded, bool isUnsupported)
    {
        Assert.True(MemberIdentityInfo.TryDecode(Convert.FromHexString(encoded), out MemberIdentityInfo? statement));
        Assert.Equal(isUnsupported, statement!.IsFromUnsupportedRelease);
    }
}
