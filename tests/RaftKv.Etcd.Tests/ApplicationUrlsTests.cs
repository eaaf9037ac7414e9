using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>An application that gives the API a port keeps its own addresses, and the API stays at its port.</summary>
public sealed class ApplicationUrlsTests : IAsyncLifetime
{
    private readonly TemporaryFolder _folder = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly int _own = TestServer.FreePort();
    private readonly int _etcd = TestServer.FreePort();
    private KeyValueStore _store = null!;

    public async ValueTask InitializeAsync() =>
        _store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = _folder.Path, RequestTimeout = Until.WaitLimit });

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("localhost")]
    public async Task The_application_URLs_serve_the_application_but_not_the_etcd_API(string host)
    {
        await using WebApplication app =
            await StartAsync([$"--urls=http://{host}:{_own}"], static kestrel => kestrel.Limits.MaxRequestBodySize = 100);

        Assert.Contains($"http://{host}:{_own}", app.Urls);
        foreach ((int port, string path, int bytes, HttpStatusCode response) in (ValueTuple<int, string, int, HttpStatusCode>[])
        [
            (_own, "/own", 10, HttpStatusCode.OK), (_own, "/own", 200, HttpStatusCode.RequestEntityTooLarge), (_etcd, "/own", 200, HttpStatusCode.OK),
            (_own, "/v3/kv/range", 0, HttpStatusCode.NotFound), (_etcd, "/v3/kv/range", 0, HttpStatusCode.OK),
            (_own, "/metrics", 0, HttpStatusCode.NotFound),
        ])
        {
            Assert.Equal((port, path, response), (port, path, await PostAsync(port, path, bytes)));
        }
    }

    [Fact]
    public async Task Grpc_calls_are_not_served_at_the_URLs_of_the_application()
    {
        await using WebApplication app = await StartAsync(
            [$"--urls=http://127.0.0.1:{_own}"],
            static kestrel => kestrel.ConfigureEndpointDefaults(listen => listen.Protocols = HttpProtocols.Http2));
        using GrpcChannel own = GrpcChannel.ForAddress($"http://127.0.0.1:{_own}");
        using GrpcChannel etcd = GrpcChannel.ForAddress($"http://127.0.0.1:{_etcd}");

        await new Maintenance.MaintenanceClient(etcd).StatusAsync(new StatusRequest());
        RpcException refused = await Assert.ThrowsAsync<RpcException>(async () => await new Maintenance.MaintenanceClient(own).StatusAsync(new()));
        Assert.Equal(StatusCode.Unimplemented, refused.StatusCode);
    }

    [Fact]
    public async Task An_HTTPS_URL_uses_the_certificate_of_the_application()
    {
        using CertificateFolder files = new();
        await using WebApplication app = await StartAsync(
            [$"--urls=https://127.0.0.1:{_own}", $"--Kestrel:Certificates:Default:Path={files["server.crt"]}",
                $"--Kestrel:Certificates:Default:KeyPath={files["server.key"]}"], null);
        Assert.Contains($"https://127.0.0.1:{_own}", app.Urls);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task HTTPS_endpoint_defaults_apply_to_the_API_only_if_it_is_added_after_them(bool isApiAddedLater)
    {
        using CertificateFolder files = new();
        using X509Certificate2 certificate = files.Load("server");
        Action<KestrelServerOptions> secure = kestrel => kestrel.ConfigureEndpointDefaults(listen => listen.UseHttps(certificate));
        using SocketsHttpHandler handler = new() { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == certificate.GetCertHashString();

        await using WebApplication app =
            await StartAsync([$"--urls=https://127.0.0.1:{_own}"], isApiAddedLater ? secure : null, isApiAddedLater ? null : secure);

        using HttpClient http = new(handler);
        using HttpResponseMessage own = await http.PostAsync(new Uri($"https://127.0.0.1:{_own}/own"), null);
        Assert.Equal(HttpStatusCode.OK, own.StatusCode);
        using GrpcChannel etcd =
            GrpcChannel.ForAddress($"{(isApiAddedLater ? "https" : "http")}://127.0.0.1:{_etcd}", new() { HttpClient = http });
        Assert.NotEqual(0UL, (await new Maintenance.MaintenanceClient(etcd).StatusAsync(new StatusRequest())).Leader);
    }

    [Fact]
    public async Task Two_TLS_settings_for_the_port_of_the_API_are_refused()
    {
        using CertificateFolder files = new();
        using X509Certificate2 certificate = files.Load("server");
        EtcdTls tls = new() { CertificateFile = files["server.crt"], KeyFile = files["server.key"] };

        InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => StartAsync(
            [], kestrel => kestrel.ConfigureEndpointDefaults(listen => listen.UseHttps(certificate)),
            kestrel => kestrel.ListenEtcd(new IPEndPoint(IPAddress.Loopback, _own), tls)));

        Assert.Contains("call ConfigureEndpointDefaults after ListenEtcd", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_application_URL_on_the_API_port_serves_the_API()
    {
        await using WebApplication app = await StartAsync([$"--urls=http://127.0.0.1:{_etcd}"], null);
        Assert.Equal(HttpStatusCode.OK, await PostAsync(_etcd, "/v3/kv/range", 0));
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Explicit_Kestrel_endpoints_take_precedence_over_the_urls_setting(bool isInCode)
    {
        string url = $"http://127.0.0.1:{_own}";
        await using WebApplication app = await (isInCode
            ? StartAsync([$"--urls={url}"], kestrel => kestrel.Listen(IPAddress.Loopback, _own))
            : StartAsync([$"--urls={url}", $"--Kestrel:Endpoints:Own:Url={url}"], null));
        Assert.Equal(HttpStatusCode.OK, await PostAsync(_own, "/v3/kv/range", 0));
    }

    [Long]
    [Theory]
    [InlineData("urls", true)]
    [InlineData("urls", false)]
    [InlineData("configuration", true)]
    [InlineData("configuration", false)]
    [InlineData("code", true)]
    [InlineData("code", false)]
    public async Task Kestrel_limits_apply_to_application_endpoints_but_not_to_the_API_port(string namedBy, bool limitsFirst)
    {
        string url = $"http://127.0.0.1:{_own}";
        void Configure(KestrelServerOptions kestrel)
        {
            (kestrel.Limits.MaxRequestBodySize, kestrel.Limits.Http2.MaxStreamsPerConnection) = (100, 7);
            if (namedBy == "code")
                kestrel.Listen(IPAddress.Loopback, _own);
        }
        string[] arguments = namedBy switch { "urls" => [$"--urls={url}"], "code" => [], _ => [$"--Kestrel:Endpoints:Own:Url={url}"] };
        await using WebApplication app = await StartAsync(arguments, limitsFirst ? Configure : null, limitsFirst ? null : Configure);

        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, await PostAsync(_own, "/own", 200));
        Assert.Equal(HttpStatusCode.OK, await PostAsync(_etcd, "/v3/kv/range", 200));
        Assert.Equal(int.MaxValue, await StreamsMaxAsync(_etcd));
        KestrelServerLimits limits = app.Services.GetRequiredService<IOptions<KestrelServerOptions>>().Value.Limits;
        KestrelServerLimits usual = new();
        Assert.Equal((7, usual.Http2.InitialConnectionWindowSize), (limits.Http2.MaxStreamsPerConnection, limits.Http2.InitialConnectionWindowSize));
        Assert.Equal(
            (usual.KeepAliveTimeout, $"{usual.MinRequestBodyDataRate}", $"{usual.MinResponseDataRate}"),
            (limits.KeepAliveTimeout, $"{limits.MinRequestBodyDataRate}", $"{limits.MinResponseDataRate}"));
        Assert.Equal(4 << 20, app.Services.GetRequiredService<IOptions<GrpcServiceOptions>>().Value.MaxReceiveMessageSize);
    }

    [Fact]
    public async Task Limits_set_after_adding_the_API_apply_if_it_has_the_only_port()
    {
        await using WebApplication app = await StartAsync([], null, static kestrel => kestrel.Limits.Http2.MaxStreamsPerConnection = 7);
        Assert.Equal(7, await StreamsMaxAsync(_etcd));
    }

    [Long]
    [Fact]
    public async Task The_APIs_own_server_shares_no_endpoints_or_limits_with_the_application()
    {
        using CertificateFolder files = new();
        int secure = TestServer.FreePort();
        WebApplicationBuilder builder = WithOwnServer();
        builder.Services.AddEtcdServer(
            new IPEndPoint(IPAddress.Loopback, secure), new EtcdTls { CertificateFile = files["server.crt"], KeyFile = files["server.key"] });
        builder.WebHost.ConfigureKestrel(static kestrel => kestrel.Limits.MaxRequestBodySize = 100);
        await using WebApplication app = builder.Build();
        app.MapPost("/own", (HttpContext context) => context.Request.Body.CopyToAsync(Stream.Null));
        Assert.Contains("Remove the call", Assert.Throws<InvalidOperationException>(app.MapEtcdApi).Message, StringComparison.Ordinal);
        await app.StartAsync();
        await app.WaitUntilEtcdApiServesAsync();

        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, await PostAsync(_own, "/own", 200));
        Assert.Equal(HttpStatusCode.NotFound, await PostAsync(_own, "/v3/kv/range", 0));
        Assert.Equal(HttpStatusCode.NotFound, await PostAsync(_etcd, "/own", 0));
        Assert.Equal(HttpStatusCode.OK, await PostAsync(_etcd, "/v3/kv/range", 200));
        Assert.Equal(int.MaxValue, await StreamsMaxAsync(_etcd));
        using X509Certificate2 certificate = files.Load("server");
        using SocketsHttpHandler handler = new() { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == certificate.GetCertHashString();
        foreach (string url in (string[])[$"http://127.0.0.1:{_etcd}", $"https://127.0.0.1:{secure}"])
        {
            using GrpcChannel etcd = GrpcChannel.ForAddress(url, new() { HttpHandler = handler });
            Assert.NotEqual(0UL, (await new Maintenance.MaintenanceClient(etcd).StatusAsync(new StatusRequest())).Leader);
        }
        await app.StopAsync();
        await Assert.ThrowsAsync<HttpRequestException>(() => PostAsync(_etcd, "/v3/kv/range", 0));
    }

    [Fact]
    public async Task The_applications_fallback_policy_protects_the_APIs_own_server()
    {
        WebApplicationBuilder builder = WithOwnServer();
        builder.Services.AddDataProtection().PersistKeysToFileSystem(new DirectoryInfo(Path.Combine(_folder.Path, "cookie-keys")));
        builder.Services.AddAuthentication().AddBearerToken();
        builder.Services.AddAuthorization(static options => options.FallbackPolicy = options.DefaultPolicy);
        await using WebApplication app = builder.Build();
        await app.StartAsync();

        Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(_etcd, "/v3/kv/range", 0));
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _store.DisposeAsync();
        _folder.Dispose();
    }

    // SETTINGS_MAX_CONCURRENT_STREAMS of the server's first HTTP/2 frame.
    private static async Task<int> StreamsMaxAsync(int port)
    {
        using TcpClient client = new("127.0.0.1", port);
        await client.GetStream().WriteAsync((byte[])[.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0]);
        byte[] header = new byte[9];
        await client.GetStream().ReadExactlyAsync(header);
        byte[] settings = new byte[header[2]];
        await client.GetStream().ReadExactlyAsync(settings);
        return BinaryPrimitives.ReadInt32BigEndian(settings.Chunk(6).Single(setting => setting[1] == 3).AsSpan(2));
    }

    private WebApplicationBuilder WithOwnServer()
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder([$"--urls=http://127.0.0.1:{_own}"]);
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(_store).AddEtcdApi().AddEtcdServer(new IPEndPoint(IPAddress.Loopback, _etcd));
        return builder;
    }

    private async Task<WebApplication> StartAsync(
        string[] arguments, Action<KestrelServerOptions>? before, Action<KestrelServerOptions>? after = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(arguments);
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(_store).AddEtcdApi();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            before?.Invoke(kestrel);
            kestrel.ListenEtcd(new IPEndPoint(IPAddress.Loopback, _etcd));
            after?.Invoke(kestrel);
        });
        WebApplication app = builder.Build();
        app.MapPost("/own", (HttpContext context) => context.Request.Body.CopyToAsync(Stream.Null));
        app.MapEtcdApi();
        await app.StartAsync();
        await app.WaitUntilEtcdApiServesAsync();
        return app;
    }

    private async Task<HttpStatusCode> PostAsync(int port, string path, int bytes)
    {
        using StringContent body = new("""{"key":"YQ=="}""".PadRight(bytes));
        using HttpResponseMessage response = await _http.PostAsync(new Uri($"http://127.0.0.1:{port}{path}"), body);
        return response.StatusCode;
    }
}
