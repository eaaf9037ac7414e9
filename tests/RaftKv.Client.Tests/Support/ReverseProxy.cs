using System.Diagnostics;

namespace RaftKv.Client.Tests.Support;

/// <summary>A proxy process that speaks HTTP/2 itself, and so answers a client's pings.</summary>
internal sealed class ReverseProxy : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly ServerLog _log = new();
    private readonly int _port = TestServer.FreePort();
    private Process? _process;

    public string Url => $"http://127.0.0.1:{_port}";

    /// <summary>Starts Traefik, which sends each request to one of the servers that pass its health check.</summary>
    public static Task<ReverseProxy> StartTraefikAsync(params int[] serverPorts)
    {
        string program = Programs.Require("traefik");
        ReverseProxy proxy = new();
        string routes = Path.Combine(proxy._folder.Path, "routes.yaml");
        File.WriteAllText(routes, $$"""
            http:
              routers:
                store: { rule: "PathPrefix(`/`)", service: store }
              services:
                store:
                  loadBalancer:
                    healthCheck: { path: /health, interval: 1s, timeout: 900ms }
                    servers: [{{string.Join(", ", serverPorts.Select(port => $"{{ url: \"h2c://127.0.0.1:{port}\" }}"))}}]
            """);
        return proxy.StartAsync(
            program, $"--entrypoints.store.address=127.0.0.1:{proxy._port}", "--entrypoints.store.transport.respondingtimeouts.readtimeout=0",
            $"--providers.file.filename={routes}", "--global.checknewversion=false", "--global.sendanonymoususage=false");
    }

    /// <summary>Starts <c>etcd grpc-proxy</c>.</summary>
    public static Task<ReverseProxy> StartGrpcProxyAsync(int serverPort)
    {
        string program = Programs.Require("etcd");
        ReverseProxy proxy = new();
        // The proxy dials its advertised address, whose default is a fixed port.
        return proxy.StartAsync(
            program, "grpc-proxy", "start", $"--endpoints=127.0.0.1:{serverPort}", $"--listen-addr=127.0.0.1:{proxy._port}",
            $"--advertise-client-url=127.0.0.1:{proxy._port}");
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is not null)
        {
            _process.Kill();
            await _process.WaitForExitAsync();
            _process.Dispose();
        }
        await _log.DisposeAsync();
        _folder.Dispose();
    }

    private async Task<ReverseProxy> StartAsync(string program, params string[] arguments)
    {
        _process = Programs.Launch(new ProcessStartInfo(program, arguments) { WorkingDirectory = _folder.Path }, _log);
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        await Until.True(
            async () =>
            {
                Assert.False(_process.HasExited, $"{_log}");
                try
                {
                    using HttpResponseMessage response = await http.GetAsync(new Uri($"{Url}/health"));
                    return response.IsSuccessStatusCode;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            "the proxy serves");
        return this;
    }
}
