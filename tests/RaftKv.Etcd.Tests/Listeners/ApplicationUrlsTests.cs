using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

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
    [InlineData(true)]
    [InlineData(false)]
    public async Task Explicit_Kestrel_endpoints_do_not_serve_the_API(bool isInCode)
    {
        WebApplicationBuilder builder = WithOwnServer();
        if (isInCode)
            builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, _own));
        else
            builder.Configuration["Kestrel:Endpoints:Own:Url"] = $"http://127.0.0.1:{_own}";
        await using WebApplication app = builder.Build();
        await app.StartAsync();

        Assert.Equal(HttpStatusCode.NotFound, await PostAsync(_own, "/v3/kv/range", 0));
        Assert.Equal(HttpStatusCode.OK, await PostAsync(_etcd, "/v3/kv/range", 0));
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

    private async Task<HttpStatusCode> PostAsync(int port, string path, int bytes)
    {
        using StringContent body = new("""{"key":"YQ=="}""".PadRight(bytes));
        using HttpResponseMessage response = await _http.PostAsync(new Uri($"http://127.0.0.1:{port}{path}"), body);
        return response.StatusCode;
    }
}
