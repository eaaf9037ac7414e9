using System.Threading.Channels;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Etcd.Tests;

/// <summary>The client for etcd that .NET services use.</summary>
public sealed class DotnetClientTests
{
    [Fact]
    public async Task The_dotnet_client_can_use_keys_watches_transactions_leases_locks_and_elections()
    {
        await using TestServer server = await TestServer.StartAsync();
        using EtcdClient client = new(server.Url, configureChannelOptions: channel => channel.Credentials = ChannelCredentials.Insecure);
        Channel<string> seen = Channel.CreateUnbounded<string>();
        using CancellationTokenSource enough = new();
        WatchRequest watched = new() { CreateRequest = new WatchCreateRequest { Key = Text("foo"), StartRevision = 2 } };
        _ = client.WatchAsync(watched, (WatchResponse response) => Report(response, seen.Writer), cancellationToken: enough.Token);

        await client.PutAsync("foo", "bar");
        Assert.Equal("bar", await client.GetValAsync("foo"));
        Assert.Equal("bar", await seen.Reader.ReadAsync());
        TxnRequest swap = new();
        swap.Compare.Add(new Compare { Key = Text("foo"), Target = Compare.Types.CompareTarget.Value, Value = Text("bar") });
        swap.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Text("foo"), Value = Text("baz") } });
        Assert.True((await client.TransactionAsync(swap)).Succeeded);
        Assert.Equal("baz", await seen.Reader.ReadAsync());
        await enough.CancelAsync();

        long lease = (await client.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 })).ID;
        await client.PutAsync(new PutRequest { Key = Text("leased"), Value = Text("x"), Lease = lease });
        string held = (await client.LockAsync("job", lease)).Key.ToStringUtf8();
        Assert.StartsWith("job/", held, StringComparison.Ordinal);
        await client.UnlockAsync(held);
        await client.CampaignAsync("leaders", lease, "one");
        Assert.Equal("one", (await client.LeaderAsync("leaders")).Kv.Value.ToStringUtf8());
        await client.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease });
        Assert.Equal("", await client.GetValAsync("leased"));

        Assert.Single((await client.MemberListAsync(new MemberListRequest())).Members);
        Assert.Equal("3.5.30", (await client.StatusAsync(new StatusRequest())).Version);
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => client.PutAsync("", "x"));
        Assert.Equal((StatusCode.InvalidArgument, "etcdserver: key is not provided"), (refused.StatusCode, refused.Status.Detail));
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static void Report(WatchResponse response, ChannelWriter<string> seen)
    {
        foreach (Mvccpb.Event change in response.Events)
            seen.TryWrite(change.Kv.Value.ToStringUtf8());
    }
}
