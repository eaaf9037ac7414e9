using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Tests;

/// <summary>How much the server keeps, and what it tells of what it has given up.</summary>
public sealed class HistoryTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Long]
    [Fact]
    public async Task Automatic_compaction_does_not_remove_a_burst_of_writes_immediately()
    {
        (Seat a, Seat clock) = (new(_folder.Path, "a"), new(_folder.Path, "clock"));
        await using ServerRun run =
            await ServerRun.Here([.. a.Flags(), "--auto-compaction-mode=revision", "--auto-compaction-retention=10"]).ServesAsync();
        await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => a.PutAsync("k")));

        // When one that keeps a second has compacted, the first has had its chances to.
        await using ServerRun other = await ServerRun.Here([.. clock.Flags(), "--auto-compaction-retention=1s"]).ServesAsync();
        await clock.PutAsync("k");
        await other.ReportsAsync("finished scheduled compaction");
        await a.SucceedAsync("kv/range", """{"key":"aw==","revision":2}""");
    }

    [Fact]
    public async Task A_watch_from_the_compacted_revision_gets_no_previous_value_even_if_another_watch_did()
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here(a.Flags()).ServesAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(a.ClientUrl);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = new Wire.Watch.WatchClient(channel).Watch();
        Task CreateAsync(long from) => stream.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("k"), StartRevision = from, PrevKv = true } });
        async Task<Event> NextAsync()
        {
            while (await stream.ResponseStream.MoveNext() && stream.ResponseStream.Current.Events.Count == 0)
                Assert.True(stream.ResponseStream.Current.Created);
            return Assert.Single(stream.ResponseStream.Current.Events);
        }

        await CreateAsync(2);
        await a.PutAsync("k");
        await NextAsync();
        await a.PutAsync("k");
        Assert.NotNull((await NextAsync()).PrevKv);
        await a.SucceedAsync("kv/compaction", """{"revision":3}""");
        await CreateAsync(3);
        Assert.Null((await NextAsync()).PrevKv);
    }

    [Theory]
    [InlineData("kv/put", """{"key":"Yg==","value":"VALUE"}""")]
    [InlineData("kv/txn", """{"failure":[{"request_txn":{"success":[{"request_put":{"key":"Yg==","value":"VALUE"}}]}}]}""")]
    public async Task The_request_that_would_exceed_the_quota_is_refused_and_raises_the_alarm(string path, string body)
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here([.. a.Flags(), "--quota-backend-bytes=1900000"]).ServesAsync();
        Assert.Null((await a.PutAsync("a", 1_500_000))["code"]);
        JsonNode second = await a.CallAsync(path, body.Replace("VALUE", Seat.Base64(new string('x', 1_500_000)), StringComparison.Ordinal));
        Assert.Equal("etcdserver: mvcc: database space exceeded", (string?)second["message"]);
        Assert.Contains("NOSPACE", (await a.SucceedAsync("maintenance/alarm")).ToJsonString(), StringComparison.Ordinal);
    }
}
