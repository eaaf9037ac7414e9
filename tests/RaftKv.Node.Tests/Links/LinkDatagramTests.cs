using RaftKv.Node.Links;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Links;

/// <summary>Source: docs/internals/wire.md, "Link measurements".</summary>
public sealed class LinkDatagramTests
{
    private static readonly LinkDatagram[] Samples =
    [
        new LinkDatagram.Ping(TimeSpan.FromSeconds(1), Traffic: 3, SettledTraffic: 2),
        new LinkDatagram.Ping(TimeSpan.FromSeconds(1), Traffic: 3, SettledTraffic: 2) { IsResponse = true },
        new LinkDatagram.TrialRequest(Trial: -7, ChunksPerPeer: 4, TimeSpan.FromSeconds(1), [new NodeId(2), new NodeId(3)]),
        new LinkDatagram.TrialChunk(Trial: 7, WaitsForDisk: true),
        new LinkDatagram.TrialChunkReceipt(Trial: 7),
        new LinkDatagram.FasterLink(Trial: 7, new NodeId(3)),
        new LinkDatagram.TimeoutNowCopy(new TimeoutNow { Header = new(new GroupId(5), new NodeId(1), new NodeId(2), new Term(9)) }),
    ];

    [Fact]
    public void Each_kind_has_its_documented_number_and_is_decoded_as_it_was_encoded()
    {
        byte[][] encoded = [.. Samples.Select(static sample => sample.Encode())];

        Assert.Equal(Enumerable.Range(32, 7), encoded.Select(static bytes => (int)bytes[0]));
        Assert.Equal(encoded, encoded.Select(static bytes => LinkDatagram.Decode(bytes)!.Encode()));
        Assert.Equal("25" + "0700000000000000" + "0300000000000000", Convert.ToHexString(encoded[5]));
    }

    [Fact]
    public void A_truncated_datagram_is_ignored() =>
        Assert.All(Samples, static sample => Assert.Null(LinkDatagram.Decode(sample.Encode().AsSpan(0, 8))));

    [Theory]
    [InlineData(0)]
    [InlineData(LinkTrial.ChunksMax + 1)]
    public void A_request_for_no_load_or_an_excessive_one_is_ignored(int chunks) =>
        Assert.Null(LinkDatagram.Decode(new LinkDatagram.TrialRequest(Trial: 1, chunks, TimeSpan.FromSeconds(1), [new NodeId(2)]).Encode()));
}
