using System.Buffers.Text;
using System.Diagnostics.Metrics;
using System.Security.Cryptography;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>Tokens that others have made, judged as etcd judges them.</summary>
public sealed class TokenTests
{
    private const string Secret = "short";
    private const string Header = """{"alg":"HS256","typ":"JWT"}""";
    private const string Valid = """{"username":"root","revision":4,"exp":9999999999}""";

    private static readonly (string Token, bool Counts)[] Tokens =
    [
        (Sign(Valid), true),
        (Sign("""{"username":"root","revision":4}"""), true),
        (Sign("""{"username":"root","revision":0.4e1,"exp":9999999999.5,"nbf":1.5}"""), true),
        (Sign("""{"username":"root","revision":4,"exp":9999999999,"nbf":9999999998}"""), false),
        (Sign("""{"username":"root","revision":4,"exp":9999999999,"nbf":"1"}"""), false),
        (Sign("""{"username":"root","revision":4,"exp":1000}"""), false),
        (Sign("""{"username":"root","revision":4,"exp":"9999999999"}"""), false),
        (Sign("""{"username":"root","exp":9999999999}"""), false),
        (Sign("""{"username":"root","revision":null,"exp":9999999999}"""), false),
        (Sign("""{"username":"root","revision":"4","exp":9999999999}"""), false),
        (Sign("""{"username":7,"revision":4,"exp":9999999999}"""), false),
        (Sign("""{"revision":4,"exp":9999999999}"""), false),
        (Sign("[]"), false),
        (Sign("{"), false),
        (Sign(Valid, """{"alg":"HS512"}"""), false),
        (Sign(Valid, """{"alg":1}"""), false),
        (Sign(Valid, "[]"), false),
        (Sign(Valid, secret: "another"), false),
        ($"{Encode("""{"alg":"none"}""")}.{Encode(Valid)}.", false),
        ("a.b.c", false),
    ];

    [Theory]
    [InlineData("raftkv")]
    [InlineData("etcd", Traits = ["Category", "External"])]
    public async Task A_JWT_is_valid_only_within_its_lifetime_and_with_a_user_and_revision(string program)
    {
        using TemporaryFolder files = new();
        string key = Path.Combine(files.Path, "secret");
        await File.WriteAllTextAsync(key, Secret);
        string[] flags = [$"--auth-token=jwt,sign-method=HS256,priv-key={key}"];
        await using TestServer server = await (program == "etcd"
            ? TestServer.StartEtcdAsync(Programs.Require("etcd"), flags)
            : TestServer.StartAsync(flags));
        using GrpcChannel channel = await EnableAsync(server);

        foreach ((int at, (string token, bool counts)) in Tokens.Index())
            Assert.Equal((at, counts ? "" : "etcdserver: invalid auth token"), (at, await RefusalAsync(channel, "token", token)));
    }

    [Theory]
    [InlineData("token")]
    [InlineData("authorization", Traits = ["Category", "Long"])]
    public async Task A_token_may_begin_with_Bearer(string header)
    {
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = await EnableAsync(server);
        AuthenticateResponse root = await new Auth.AuthClient(channel).AuthenticateAsync(new() { Name = "root", Password = "secret" });

        Assert.Equal("", await RefusalAsync(channel, header, $"Bearer {root.Token}"));
        Assert.Equal("etcdserver: invalid auth token", await RefusalAsync(channel, header, "Bearer nobody"));
    }

    [Long]
    [Fact]
    public async Task An_authenticated_read_only_transaction_needs_a_single_read_barrier()
    {
        const int Transactions = 50;
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = await EnableAsync(server);
        AuthenticateResponse root = await new Auth.AuthClient(channel).AuthenticateAsync(new() { Name = "root", Password = "secret" });
        long node = EtcdIds.Node(root.Header.MemberId).Value;
        long barriers = 0;
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, listening) =>
        {
            if (instrument is { Name: "raftkv.reads", Meter.Tags: { } tags } && tags.Any(tag => Equals(tag.Value, node)))
                listening.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, count, _, _) => Interlocked.Add(ref barriers, count));
        listener.Start();

        TxnRequest read = new() { Success = { new RequestOp { RequestRange = new RangeRequest { Key = ByteString.CopyFromUtf8("k") } } } };
        for (int done = 0; done < Transactions; done++)
            await new KV.KVClient(channel).TxnAsync(read, new Metadata { { "token", root.Token } });

        // The server may ask for ends of its own.
        Assert.InRange(Interlocked.Read(ref barriers), Transactions, Transactions + 10);
    }

    private static async Task<GrpcChannel> EnableAsync(TestServer server)
    {
        GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await auth.AuthEnableAsync(new AuthEnableRequest());
        return channel;
    }

    private static async Task<string> RefusalAsync(GrpcChannel channel, string header, string token)
    {
        try
        {
            await new KV.KVClient(channel).RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("k") }, new Metadata { { header, token } });
            return "";
        }
        catch (RpcException refused)
        {
            return refused.Status.Detail;
        }
    }

    private static string Sign(string claims, string header = Header, string secret = Secret)
    {
        string signed = $"{Encode(header)}.{Encode(claims)}";
        return $"{signed}.{Base64Url.EncodeToString(HMACSHA256.HashData(Encoding.ASCII.GetBytes(secret), Encoding.ASCII.GetBytes(signed)))}";
    }

    private static string Encode(string part) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(part));
}
