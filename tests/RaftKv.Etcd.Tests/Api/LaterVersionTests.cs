using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Tests;

/// <summary>What etcd 3.6 and 3.7 added, as their sources have it.</summary>
public sealed class LaterVersionTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("3.5.30", null, "7")]
    [InlineData("3.7.1", "3.7.0", null, Traits = ["Category", "Long"])]
    public async Task The_stated_etcd_version_is_reported_everywhere_and_enables_its_fields(string version, string? storage, string? lease)
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here([.. a.Flags(), $"--stated-version={version}"]).ServesAsync();
        JsonNode status = await a.SucceedAsync("maintenance/status");
        Assert.Equal((version, storage), ((string?)status["version"], (string?)status["storageVersion"]));
        Assert.Equal("2147483648", (string?)status["dbSizeQuota"]);
        Assert.NotNull(status["downgradeInfo"]);
        Assert.Contains($"\"etcdserver\":\"{version}\"", (await a.GetAsync("/version")).Body, StringComparison.Ordinal);
        Assert.Contains($"server_version=\"{version}\"", (await a.GetAsync("/metrics")).Body, StringComparison.Ordinal);

        await a.SucceedAsync("lease/grant", """{"ID":7,"TTL":1000}""");
        await a.SucceedAsync("kv/put", """{"key":"aw==","lease":7}""");
        Assert.Equal(lease, (string?)(await a.SucceedAsync("kv/range", """{"key":"aw==","keys_only":true}"""))["kvs"]![0]!["lease"]);
        Assert.Equal("2", (string?)(await a.SucceedAsync("maintenance/hashkv"))["hash_revision"]);

        await a.SucceedAsync("auth/user/add", """{"name":"root","options":{"no_password":true}}""");
        await a.SucceedAsync("auth/user/grant", """{"user":"root","role":"root"}""");
        await a.SucceedAsync("auth/enable");
        Assert.Equal(storage is null ? null : true, (bool?)(await a.CallAsync("auth/status"))["enabled"]);
        using GrpcChannel channel = GrpcChannel.ForAddress(a.ClientUrl);
        using AsyncServerStreamingCall<RangeStreamResponse> stream = new KV.KVClient(channel).RangeStream(All());
        RpcException refusal = await Assert.ThrowsAsync<RpcException>(() => stream.ResponseStream.MoveNext());
        Assert.Equal("etcdserver: user name is empty", refusal.Status.Detail);
    }

    [Fact]
    public async Task The_chunks_of_a_streamed_range_add_up_to_the_range()
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here(a.Flags()).ServesAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(a.ClientUrl);
        KV.KVClient keys = new(channel);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => a.PutAsync($"k{i:000}", 20_000)));
        RangeRequest[] requests =
        [
            All(), new(All()) { Limit = 40 }, new(All()) { Limit = 100 }, new(All()) { Revision = 50 }, new(All()) { KeysOnly = true },
            new(All()) { CountOnly = true }, new(All()) { SortOrder = RangeRequest.Types.SortOrder.Ascend }, new() { Key = Text("none") },
        ];
        foreach (RangeRequest request in requests)
        {
            using AsyncServerStreamingCall<RangeStreamResponse> call = keys.RangeStream(request);
            List<RangeResponse> chunks = await call.ResponseStream.ReadAllAsync().Select(part => part.RangeResponse).ToListAsync();
            RangeResponse whole = new();
            chunks.ForEach(whole.MergeFrom);
            Assert.Equal(await keys.RangeAsync(request), whole);
            Assert.All(chunks[..^1], chunk => Assert.True(chunk is { Header: null, Count: 0, More: false }));
            Assert.All(chunks, chunk => Assert.InRange(chunk.CalculateSize(), 0, 500_000));
        }

        RangeRequest[] refused = [new(All()) { SortOrder = RangeRequest.Types.SortOrder.Descend }, new(All()) { MinModRevision = 1 }];
        foreach (RangeRequest request in refused)
        {
            using AsyncServerStreamingCall<RangeStreamResponse> call = keys.RangeStream(request);
            Assert.Equal(StatusCode.Unimplemented, (await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext())).StatusCode);
        }
    }

    [Long]
    [Fact]
    public async Task A_streamed_range_is_read_at_the_pace_of_the_client_and_shows_one_revision()
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here(a.Flags()).ServesAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(a.ClientUrl);
        KV.KVClient keys = new(channel);
        for (int i = 0; i < 60; i++)
            await keys.PutAsync(new PutRequest { Key = Text($"k{i:000}"), Value = ByteString.CopyFrom(new byte[500_000]) });
        using AsyncServerStreamingCall<RangeStreamResponse> call = keys.RangeStream(All());
        await call.ResponseStream.MoveNext();
        await a.SucceedAsync("kv/deleterange", """{"key":"AA==","range_end":"AA=="}""");

        string sent = (await a.GetAsync("/metrics")).Body.Split('\n')
            .Single(line => line.StartsWith("etcd_network_client_grpc_sent_bytes_total", StringComparison.Ordinal));
        Assert.InRange(double.Parse(sent.Split(' ')[1], System.Globalization.CultureInfo.InvariantCulture), 0, 20_000_000);
        int count = call.ResponseStream.Current.RangeResponse.Kvs.Count;
        while (await call.ResponseStream.MoveNext())
            count += call.ResponseStream.Current.RangeResponse.Kvs.Count;
        Assert.Equal(60, count);
    }

    [Long, Slow]
    [Fact]
    public async Task A_traced_call_is_exported_to_the_collector_as_part_of_the_client_trace()
    {
        ConcurrentQueue<string> exported = [];
        int port = TestServer.FreePort();
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore()
            .ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, port, at => at.Protocols = HttpProtocols.Http2));
        await using WebApplication collector = builder.Build();
        collector.Run(async context =>
        {
            exported.Enqueue(context.Request.Path + await new StreamReader(context.Request.Body, Encoding.Latin1).ReadToEndAsync());
            context.Response.ContentType = "application/grpc";
            context.Response.AppendTrailer("grpc-status", "0");
            await context.Response.Body.WriteAsync(new byte[5]);
        });
        await collector.StartAsync();

        Seat a = new(_folder.Path, "a");
        string[] command =
        [
            .. ServerRun.Own, .. a.Flags(), "--experimental-enable-distributed-tracing", $"--distributed-tracing-address=127.0.0.1:{port}",
            "--distributed-tracing-instance-id=first",
        ];
        await using ServerRun run = await ServerRun.Apart(command, _folder.Path, new() { ["OTEL_BSP_SCHEDULE_DELAY"] = "50" }).ServesAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(a.ClientUrl);
        await new KV.KVClient(channel).RangeAsync(All());
        Metadata traced = new() { { "traceparent", $"00-{Convert.ToHexStringLower("trace-of-a-test!"u8)}-00f067aa0ba902b7-01" } };
        await new KV.KVClient(channel).PutAsync(new PutRequest { Key = Text("k") }, traced);

        await Until.True(() => exported.Any(batch => batch.Contains("etcdserverpb.KV/Put", StringComparison.Ordinal)), "the call is exported");
        string all = string.Concat(exported);
        foreach (string part in (string[])["TraceService/Export", "trace-of-a-test!", "first", "raftkv.propose"])
            Assert.Contains(part, all, StringComparison.Ordinal);
        Assert.DoesNotContain("KV/Range", all, StringComparison.Ordinal);
    }

    private static RangeRequest All() => new() { Key = Text("k"), RangeEnd = Text("l") };

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);
}
