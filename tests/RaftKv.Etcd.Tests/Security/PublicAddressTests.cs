using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Etcd.Users;
using RaftKv.Hosting;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "Anonymous clients".</summary>
public sealed class PublicAddressTests
{
    private const string Put = """{"key":"YQ=="}""";
    private const string PublicPut = """{"key":"Yg=="}""";
    private const string Root = """{"name":"root","password":"p"}""";
    private const string Remedy = "AllowsAnonymousClients";

    private static readonly (string Name, string Value) Customer = ("Customers", "carl"), Staff = ("Staff", "sue");

    [Fact]
    public async Task A_public_address_denies_anonymous_calls_but_serves_probes_and_metrics()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(static options => options.ServesConfidentialKeys = true);

        foreach ((string call, string body) in (ValueTuple<string, string>[])
        [
            ("kv/put", Put), ("kv/range", Put), ("lease/grant", "{}"), ("lease/keepalive", "{}"), ("cluster/member/list", "{}"),
            ("maintenance/status", "{}"), ("maintenance/snapshot", "{}"), ("auth/user/add", Root), ("raftkv/facts", "{}"), ("watch", "{}"),
        ])
        {
            Assert.Contains(Remedy, (await HttpCall.PostAsync(api.PublicPort, call, body)).Body, StringComparison.Ordinal);
        }
        await using RaftKvClient client =
            new(new RaftKvClientOptions { EndPoints = $"127.0.0.1:{api.PublicPort}", RequestTimeout = Until.WaitLimit });
        Assert.Equal(RaftKvError.AccessDenied, (await Assert.ThrowsAsync<RaftKvException>(async () => await client.PutAsync("a", "1"))).Error);
        Assert.Contains(Remedy, await PutOverWebSocketAsync($"ws://127.0.0.1:{api.PublicPort}"), StringComparison.Ordinal);
        Assert.Null(await api.Store.GetAsync("a"));

        foreach (string path in (string[])["/health", "/livez", "/readyz", "/metrics"])
            Assert.Equal(HttpStatusCode.OK, (await HttpCall.GetAsync(api.PublicPort, path)).Status);
        using GrpcChannel channel = GrpcChannel.ForAddress($"http://127.0.0.1:{api.PublicPort}");
        await new Grpc.Health.V1.Health.HealthClient(channel).CheckAsync(new());
        Assert.False(await IsOpenAccessLoggedAsync(api));
    }

    [Fact]
    public async Task The_option_opens_a_public_address_with_a_warning_and_live_settings_are_served()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(
            static options => options.AllowsAnonymousClients = true,
            static builder => new RaftKvBuilder(builder.Services).AddLiveConfiguration(builder.Configuration));
        await using RaftKvClient client =
            new(new RaftKvClientOptions { EndPoints = $"127.0.0.1:{api.PublicPort}", RequestTimeout = Until.WaitLimit });

        await client.PutAsync("settings/Title", "Shop");

        Assert.Equal("Shop", (await client.GetAsync("settings/Title"))?.ValueText);
        Assert.True(await IsOpenAccessLoggedAsync(api));
    }

    [Fact]
    public async Task Users_that_are_created_through_loopback_open_the_public_address_until_authentication_is_disabled()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync();
        await HttpCall.PostAsync(api.LoopbackPort, "auth/user/add", Root);
        await HttpCall.PostAsync(api.LoopbackPort, "auth/user/grant", """{"user":"root","role":"root"}""");
        await HttpCall.PostAsync(api.LoopbackPort, "auth/enable", "{}");
        string token = (string)JsonNode.Parse((await HttpCall.PostAsync(api.PublicPort, "auth/authenticate", Root)).Body)!["token"]!;
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.PublicPort, "kv/put", Put, ("Authorization", token))).Status);
        using GrpcChannel channel = GrpcChannel.ForAddress($"http://127.0.0.1:{api.PublicPort}");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = new Etcdserverpb.Watch.WatchClient(channel).Watch();
        Assert.True(await IsWatchDeniedAsync());

        await HttpCall.PostAsync(api.PublicPort, "auth/disable", "{}", ("Authorization", token));

        Assert.Equal(HttpStatusCode.Forbidden, (await HttpCall.PostAsync(api.PublicPort, "kv/put", Put, ("Authorization", token))).Status);
        Assert.True(await IsWatchDeniedAsync());

        async Task<bool> IsWatchDeniedAsync()
        {
            await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("a") } });
            Assert.True(await stream.ResponseStream.MoveNext().WaitAsync(Until.WaitLimit));
            return stream.ResponseStream.Current.Canceled;
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task TLS_opens_a_public_address_only_with_client_certificates(bool requiresCertificate)
    {
        using CertificateFolder files = new();
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(
            build: static builder => builder.Services.AddSingleton(new ConfidentialPrefix("a")),
            publicTls: new()
            {
                CertificateFile = files["server.crt"],
                KeyFile = files["server.key"],
                TrustedRootsFile = requiresCertificate ? files["ca.crt"] : null,
            });
        using X509Certificate2 server = files.Load("server"), client = files.Load("client");

        string response = await PutOverWebSocketAsync($"wss://127.0.0.1:{api.PublicPort}", options =>
        {
            options.RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == server.GetCertHashString();
            options.ClientCertificates.Add(client);
        });

        Assert.Contains(requiresCertificate ? "revision" : Remedy, response, StringComparison.Ordinal);
        // The loopback address needs no certificate, because the first users are created through it.
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.LoopbackPort, "kv/put", PublicPut)).Status);
        Assert.Equal(requiresCertificate, await IsOpenAccessLoggedAsync(api));
    }

    [Fact]
    public async Task A_user_whom_only_the_fallback_policy_admits_is_anonymous_beyond_loopback()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(build: AddCustomersAndStaff);

        Assert.Contains(Remedy, (await HttpCall.PostAsync(api.PublicPort, "kv/put", PublicPut, Customer)).Body, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.Forbidden, (await HttpCall.PostAsync(api.PublicPort, "kv/range", Put, Customer)).Status);
        Assert.Contains(Remedy, await PutOverWebSocketAsync(api, Customer), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.LoopbackPort, "kv/put", Put, Customer)).Status);
        Assert.Equal(HttpStatusCode.Unauthorized, (await HttpCall.PostAsync(api.LoopbackPort, "kv/put", PublicPut)).Status);
    }

    [Fact]
    public async Task An_address_that_is_open_to_anonymous_clients_shows_a_customer_no_confidential_key()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(static options => options.AllowsAnonymousClients = true, AddCustomersAndStaff);

        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.PublicPort, "kv/put", PublicPut, Customer)).Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await HttpCall.PostAsync(api.PublicPort, "kv/range", Put, Customer)).Status);
        Assert.True(await IsOpenAccessLoggedAsync(api));
    }

    [Fact]
    public async Task Only_the_users_of_the_named_policy_have_access_beyond_loopback()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(static options => options.AccessPolicy = Staff.Name, AddCustomersAndStaff);

        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.PublicPort, "kv/put", Put, Staff)).Status);
        Assert.Contains("revision", await PutOverWebSocketAsync(api, Staff), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.Unauthorized, (await HttpCall.PostAsync(api.PublicPort, "kv/put", PublicPut)).Status);
        // The calls share one connection, which must not keep the first user's access.
        using GrpcChannel channel = GrpcChannel.ForAddress($"http://127.0.0.1:{api.PublicPort}");
        (KV.KVClient client, RangeRequest range) = (new(channel), new() { Key = ByteString.CopyFromUtf8("a") });
        Assert.Single((await client.RangeAsync(range, new Metadata { { Staff.Name, Staff.Value } })).Kvs);
        RpcException denial =
            await Assert.ThrowsAsync<RpcException>(async () => await client.RangeAsync(range, new Metadata { { Customer.Name, Customer.Value } }));
        Assert.Equal(StatusCode.PermissionDenied, denial.StatusCode);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("Stuff", true)]
    [InlineData("Staff", false)]
    public async Task An_access_policy_that_does_not_exist_fails_the_start(string name, bool hasAuthorization)
    {
        InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(
            () => EmbeddedApi.StartAsync(options => options.AccessPolicy = name, hasAuthorization ? AddCustomersAndStaff : null));

        Assert.Contains($"AccessPolicy is '{name}'", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_path_that_requires_root_admits_nobody_until_authentication_is_enabled()
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(map: static app =>
        {
            app.RequireEtcdRoot("/admin");
            app.MapGet("/admin", static () => "secret");
        });

        Assert.Equal(HttpStatusCode.Forbidden, (await HttpCall.GetAsync(api.OwnPort, "/admin")).Status);
    }

    [Fact]
    public void No_public_method_serves_the_API_on_the_server_of_the_application() =>
        Assert.DoesNotContain(typeof(EtcdApiExtensions).GetMethods(), static method => method.Name is "ListenEtcd" or "MapEtcdApi");

    // Every endpoint of the application needs a customer who is signed in. The key "a" is confidential.
    private static void AddCustomersAndStaff(WebApplicationBuilder builder) => builder.Services.AddSingleton(new ConfidentialPrefix("a"))
        .AddAuthenticationCore(static options =>
        {
            options.DefaultScheme = Customer.Name;
            options.AddScheme<HeaderScheme>(Customer.Name, null);
            options.AddScheme<HeaderScheme>(Staff.Name, null);
        })
        .AddAuthorizationBuilder()
        .AddFallbackPolicy("Everyone", static policy => policy.RequireAuthenticatedUser())
        .AddPolicy(Staff.Name, static policy => policy.AddAuthenticationSchemes(Staff.Name).RequireAuthenticatedUser());

    private static Task<string> PutOverWebSocketAsync(EmbeddedApi api, (string Name, string Value) user) =>
        PutOverWebSocketAsync($"ws://127.0.0.1:{api.PublicPort}", options => options.SetRequestHeader(user.Name, user.Value));

    private static async Task<bool> IsOpenAccessLoggedAsync(EmbeddedApi api)
    {
        await api.Services.GetRequiredService<UnprotectedApiWarningService>().ExecuteTask!;
        return api.Log.Warnings.Any(static warning => warning.EventId == 109);
    }

    private static async Task<string> PutOverWebSocketAsync(string url, Action<ClientWebSocketOptions>? configure = null)
    {
        using ClientWebSocket socket = new();
        configure?.Invoke(socket.Options);
        await socket.ConnectAsync(new Uri($"{url}/v3/kv/put"), default);
        await socket.SendAsync(Encoding.UTF8.GetBytes(Put), WebSocketMessageType.Text, endOfMessage: true, default);
        using StreamReader message = new(WebSocketStream.CreateReadableMessageStream(socket));
        return await message.ReadToEndAsync().WaitAsync(Until.WaitLimit);
    }
}
