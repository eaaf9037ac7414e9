using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Etcd.Tests;

/// <summary>One stream with many watches, as etcd's own client and Kubernetes use it.</summary>
public sealed class WatchTests
{
    [Long, Slow]
    [Fact]
    public async Task Thousands_of_watches_share_a_stream_and_progress_is_reported_after_their_events()
    {
        const int Watches = 3000;
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = new Etcdserverpb.Watch.WatchClient(channel).Watch();
        for (int i = 0; i < Watches; i++)
        {
            await QueryAsync(stream, new WatchCreateRequest { Key = Bytes("shared") });
            Assert.Equal((true, i), ((await NextAsync(stream)).Created, stream.ResponseStream.Current.WatchId));
        }
        long revision = await PutAsync(channel, "shared", "1");
        HashSet<long> reported = [];
        while (reported.Count < Watches)
        {
            WatchResponse response = await NextAsync(stream);
            Assert.Equal(revision, response.Events.Single().Kv.ModRevision);
            Assert.True(reported.Add(response.WatchId));
        }

        await stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        WatchResponse progress = await NextAsync(stream);
        Assert.Equal((-1, revision, 0), (progress.WatchId, progress.Header.Revision, progress.Events.Count));
    }

    [Fact]
    public async Task A_watch_that_allows_fragments_gets_a_large_revision_in_parts()
    {
        const int Keys = 20;
        await using TestServer server = await TestServer.StartAsync("--max-request-bytes=4000000");
        using GrpcChannel channel = GrpcChannel.ForAddress(
            server.Url, new GrpcChannelOptions { MaxReceiveMessageSize = null, MaxSendMessageSize = null });
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = new Etcdserverpb.Watch.WatchClient(channel).Watch();
        // The pairs before the changes make the answer twice as large as the largest request.
        await QueryAsync(stream, new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("l"), Fragment = true, PrevKv = true });
        await NextAsync(stream);
        TxnRequest large = new();
        for (int i = 0; i < Keys; i++)
        {
            PutRequest put = new() { Key = Bytes($"k{i}"), Value = ByteString.CopyFrom(new byte[190_000]) };
            large.Success.Add(new RequestOp { RequestPut = put });
        }
        KV.KVClient keys = new(channel);
        await keys.TxnAsync(large);
        long revision = (await keys.TxnAsync(large)).Header.Revision;

        List<WatchResponse> parts = [];
        while (parts.Count == 0 || parts[^1].Fragment || parts[^1].Events[^1].Kv.ModRevision < revision)
            parts.Add(await NextAsync(stream));

        Assert.Contains(parts, part => part.Fragment);
        Assert.Equal(2 * Keys, parts.Sum(part => part.Events.Count));
    }

    [Fact]
    public async Task A_watch_of_compacted_history_is_cancelled_and_the_stream_stays_usable()
    {
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        long revision = 0;
        for (int i = 0; i < 3; i++)
            revision = await PutAsync(channel, "k", $"{i}");
        await new KV.KVClient(channel).CompactAsync(new CompactionRequest { Revision = revision });
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = new Etcdserverpb.Watch.WatchClient(channel).Watch();

        await QueryAsync(stream, new WatchCreateRequest { Key = Bytes("k"), StartRevision = 2 });
        Assert.True((await NextAsync(stream)).Created);
        WatchResponse end = await NextAsync(stream);
        Assert.Equal((0, true, revision), (end.WatchId, end.Canceled, end.CompactRevision));

        await QueryAsync(stream, new WatchCreateRequest { Key = Bytes("k"), StartRevision = revision });
        Assert.True((await NextAsync(stream)).Created);
        Assert.Equal(revision, (await NextAsync(stream)).Events.Single().Kv.ModRevision);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static Task QueryAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream, WatchCreateRequest watch) =>
        stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = watch });

    private static async Task<WatchResponse> NextAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream)
    {
        Assert.True(await stream.ResponseStream.MoveNext(TestContext.Current.CancellationToken));
        return stream.ResponseStream.Current;
    }

    private static async Task<long> PutAsync(GrpcChannel channel, string key, string value) =>
        (await new KV.KVClient(channel).PutAsync(new PutRequest { Key = Bytes(key), Value = Bytes(value) })).Header.Revision;
}
