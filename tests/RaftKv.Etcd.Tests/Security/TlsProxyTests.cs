using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Grpc.Net.Client;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>A TCP proxy that ends or begins TLS passes the client's <c>:scheme</c> on, so the scheme differs from the server's transport.</summary>
public sealed class TlsProxyTests
{
    [Fact]
    public async Task Grpc_is_served_behind_a_proxy_that_ends_TLS_and_the_host_whitelist_still_applies()
    {
        await using TestServer server = await TestServer.StartAsync("--host-whitelist=orders");
        using CertificateFolder files = new();
        using X509Certificate2 certificate = files.Load("server");
        using TcpListener proxy = new(IPAddress.Loopback, 0);
        proxy.Start();
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false, SslOptions = ClientOptions(certificate) });
        using GrpcChannel channel = GrpcChannel.ForAddress($"https://{proxy.LocalEndpoint}", new() { HttpClient = http });

        Task<StatusResponse> status = new Maintenance.MaintenanceClient(channel).StatusAsync(new StatusRequest()).ResponseAsync;
        await using SslStream front = new(new NetworkStream(await proxy.AcceptSocketAsync(), ownsSocket: true));
        await front.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificate = certificate, ApplicationProtocols = [SslApplicationProtocol.Http2] });
        using TcpClient back = new("127.0.0.1", server.Port);
        _ = Task.WhenAny(front.CopyToAsync(back.GetStream()), back.GetStream().CopyToAsync(front));

        Assert.NotEqual(0UL, (await status.WaitAsync(Until.WaitLimit)).Leader);
        using HttpRequestMessage request = new(HttpMethod.Get, $"https://{proxy.LocalEndpoint}/version") { Version = HttpVersion.Version20 };
        using HttpResponseMessage response = await http.SendAsync(request);
        Assert.Equal(HttpStatusCode.MisdirectedRequest, response.StatusCode);
    }

    [Fact]
    public async Task Grpc_is_served_behind_a_proxy_that_begins_TLS()
    {
        using CertificateFolder files = new();
        using X509Certificate2 certificate = files.Load("server");
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(
            publicTls: new() { CertificateFile = files["server.crt"], KeyFile = files["server.key"] });
        using SocketsHttpHandler handler = new()
        {
            UseProxy = false,
            ConnectCallback = async (_, token) =>
            {
                SslStream back = new(new NetworkStream(await Loopback.ConnectAsync(new IPEndPoint(IPAddress.Loopback, api.PublicPort)), true));
                await back.AuthenticateAsClientAsync(ClientOptions(certificate), token);
                return back;
            },
        };
        using GrpcChannel channel = GrpcChannel.ForAddress($"http://127.0.0.1:{api.PublicPort}", new() { HttpHandler = handler });

        Grpc.Health.V1.HealthCheckResponse health = await new Grpc.Health.V1.Health.HealthClient(channel).CheckAsync(new());

        Assert.Equal(Grpc.Health.V1.HealthCheckResponse.Types.ServingStatus.Serving, health.Status);
    }

    private static SslClientAuthenticationOptions ClientOptions(X509Certificate2 expected) => new()
    {
        TargetHost = "localhost",
        ApplicationProtocols = [SslApplicationProtocol.Http2],
        RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == expected.GetCertHashString(),
    };
}
