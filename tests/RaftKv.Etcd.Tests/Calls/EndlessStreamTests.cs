using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: <see cref="Calls.LongLivedStreamRunner"/>.</summary>
public sealed class EndlessStreamTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_stopping_server_ends_watch_keepalive_and_observe_streams_with_an_error()
    {
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        (Lease.LeaseClient leases, Election.ElectionClient elections) = (new(channel), new(channel));
        ByteString name = ByteString.CopyFromUtf8("job");
        long lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancel)).ID;
        await elections.CampaignAsync(new CampaignRequest { Name = name, Lease = lease }, cancellationToken: Cancel);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Wire.Watch.WatchClient(channel).Watch(cancellationToken: Cancel);
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> alive = leases.LeaseKeepAlive(cancellationToken: Cancel);
        using AsyncServerStreamingCall<LeaderResponse> observe = elections.Observe(new LeaderRequest { Name = name }, cancellationToken: Cancel);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = name } }, Cancel);
        await alive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease }, Cancel);
        IAsyncStreamReader<IMessage>[] streams = [watch.ResponseStream, alive.ResponseStream, observe.ResponseStream];
        foreach (IAsyncStreamReader<IMessage> stream in streams)
            Assert.True(await stream.MoveNext(Cancel));
        Task<RpcException>[] ends = [.. streams.Select(stream => Assert.ThrowsAsync<RpcException>(() => stream.MoveNext(Cancel)))];
        // .NET's client forgets how a stream ended if its connection closes while it still may send. A call that waits keeps that open.
        using AsyncUnaryCall<CampaignResponse> waiting = await WaitBehindAsync(channel, name);

        ValueTask stopping = server.DisposeAsync();
        RpcException[] reported = await Task.WhenAll(ends);
        waiting.Dispose();
        await stopping;

        Assert.All(reported, end => Assert.True(end.Status.Detail == "etcdserver: server stopped", end.Message));
    }

    private static async Task<AsyncUnaryCall<CampaignResponse>> WaitBehindAsync(GrpcChannel channel, ByteString name)
    {
        long lease = (await new Lease.LeaseClient(channel).LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancel)).ID;
        AsyncUnaryCall<CampaignResponse> call =
            new Election.ElectionClient(channel).CampaignAsync(new CampaignRequest { Name = name, Lease = lease }, cancellationToken: Cancel);
        RangeRequest all = new() { Key = name, RangeEnd = ByteString.CopyFrom(0), CountOnly = true };
        await Until.True(async () => (await new KV.KVClient(channel).RangeAsync(all, cancellationToken: Cancel)).Count == 2, "it stands in line");
        return call;
    }
}
