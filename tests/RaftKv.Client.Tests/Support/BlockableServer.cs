using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Node.Limits;

namespace RaftKv.Client.Tests.Support;

/// <summary>A server whose window a test can fill, so that every write that arrives waits in its queue.</summary>
internal sealed class BlockableServer : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly IPEndPoint _endPoint = new(IPAddress.Loopback, TestServer.FreePort());
    private readonly List<AdmissionTicket> _tickets = [];
    private WebApplication _application = null!;

    public KeyValueStore Store { get; private set; } = null!;

    /// <summary>The clock of the calls' deadlines.</summary>
    public ManualTime Time { get; } = new();

    public string Url => $"http://{_endPoint}";

    public int WaitingCount => Store.WriteQueues.Reporter.WaitingCount;

    /// <param name="options">The member's options. By default it is a sole member.</param>
    public static async Task<BlockableServer> StartAsync(KeyValueStoreOptions? options = null)
    {
        BlockableServer server = new();
        server.Store = await KeyValueStore.OpenAsync(options ?? new() { DataDirectory = server._folder.Path, RequestTimeout = 2 * Until.WaitLimit });
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(server.Store).AddSingleton<TimeProvider>(server.Time).AddEtcdApi().AddEtcdServer(server._endPoint);
        server._application = builder.Build();
        await server._application.StartAsync();
        return server;
    }

    /// <summary>Fills the window. It always has room for two writes.</summary>
    public async Task BlockAsync()
    {
        for (int i = 0; i < 2; i++)
            _tickets.Add(await Store.WriteQueues.Writes.EnterAsync(int.MaxValue / 256, AdmissionKind.Ordered, CancellationToken.None));
    }

    public void Unblock()
    {
        _tickets.ForEach(static ticket => ticket.Dispose());
        _tickets.Clear();
    }

    public Task UntilWaitingAsync(int count) => Until.True(() => WaitingCount == count, $"{count} writes wait at the server");

    public async ValueTask DisposeAsync()
    {
        Unblock();
        await _application.StopAsync();
        await _application.DisposeAsync();
        await Store.DisposeAsync();
        _folder.Dispose();
    }
}
