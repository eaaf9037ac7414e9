using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: <see cref="Calls.EndlessStreams"/>.</summary>
public sealed class EndlessStreamTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_that_stops_tells_those_who_watch_keep_alive_or_observe()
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

        await server.DisposeAsync();

        Assert.All(await Task.WhenAll(ends), end => Assert.True(end.Status.Detail == "etcdserver: server stopped", end.Message));
    }
}
