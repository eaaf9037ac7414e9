using System.Net;
using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Logins;

/// <summary>Replicas of the application in docs/using/recipes.md, "Keep logins and sessions across deployments".</summary>
internal sealed class Shop(Link link, int size) : IAsyncDisposable
{
    private static readonly ManualProgram Recipe = new("docs/using/recipes.md", "## Keep logins and sessions");
    private static readonly Action<WebApplicationBuilder> AddRecipe = Recipe.CompileServices();
    private static readonly Action<WebApplication> MapRecipe = Recipe.CompileEndpoints();

    private readonly TemporaryFolder _folder = new();
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(2 * size);
    private readonly Dictionary<int, WebApplication> _running = [];
    private readonly List<HttpClient> _browsers = [];
    private KeyValueStore? _server;
    private EtcdPort? _serverPort;

    public LineLogger Log { get; } = new();

    public TimeSpan RequestTimeout { get; init; } = Until.WaitLimit;

    public Action<WebApplication> Map { get; init; } = MapRecipe;

    /// <summary>With a client, the server holds each request until this completes.</summary>
    public Task ServerPause { get; set; } = Task.CompletedTask;

    public Uri Url(int replica, string path) => new($"http://{_addresses[replica]}{path}");

    public HttpClient OpenBrowser()
    {
        _browsers.Add(new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false }) { Timeout = Until.WaitLimit });
        return _browsers[^1];
    }

    public async Task<HttpClient> LogInAsync(int replica)
    {
        HttpClient browser = OpenBrowser();
        await browser.GetStringAsync(Url(replica, "/login"));
        return browser;
    }

    /// <summary>Returns the cart, or the status if the request has failed.</summary>
    public async Task<string> AddToCartAsync(HttpClient browser, int replica, string item)
    {
        using HttpResponseMessage response = await browser.PostAsync(Url(replica, $"/cart/{item}"), null);
        return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : $"{response.StatusCode}";
    }

    public async Task<WebApplication> StartAsync(int replica, Action<IServiceCollection>? add = null)
    {
        Requires.Tls();
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = _folder.Path });
        builder.Services.AddSingleton<ILoggerFactory>(Log).AddSingleton<IHostLifetime>(new HttpCluster.NoSignals()).AddRouting();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(_addresses[replica]));
        add?.Invoke(builder.Services);
        if (link == Link.Client)
            await AddClientAsync(builder.Services);
        else
            AddMember(builder, replica);
        AddRecipe(builder);
        WebApplication app = _running[replica] = builder.Build();
        Map(app);
        app.MapGet("/login", static (HttpContext http) => http.SignInAsync(new ClaimsPrincipal(new ClaimsIdentity("password"))));
        await app.StartAsync();
        return app;
    }

    public async Task StopAsync(int replica)
    {
        _running.Remove(replica, out WebApplication? app);
        await app!.StopAsync();
        await app.DisposeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _browsers.ForEach(static browser => browser.Dispose());
        await Task.WhenAll(_running.Keys.ToArray().Select(StopAsync));
        if (_serverPort is not null)
            await _serverPort.DisposeAsync();
        if (_server is not null)
            await _server.DisposeAsync();
        _folder.Dispose();
    }

    private void AddMember(WebApplicationBuilder builder, int replica)
    {
        IEnumerable<IPEndPoint> peers = link == Link.HttpPort ? _addresses.Take(size) : _addresses.Skip(size);
        RaftKvBuilder store = builder.AddRaftKv(options =>
        {
            options.NodeId = replica + 1;
            options.Members = string.Join(',', peers.Select(static (address, at) => $"{at + 1}={address}"));
            options.DataDirectory = Path.Combine(_folder.Path, $"{replica}");
            options.SharedSecret = HttpCluster.Secret;
            options.RequestTimeout = RequestTimeout;
            options.LogSegmentBytes = 1 << 20;
            options.StopTimeout = TimeSpan.FromSeconds(1);
        });
        if (link == Link.HttpPort)
            store.UseHttpPort();
    }

    private async Task AddClientAsync(IServiceCollection services)
    {
        _server ??= await TestHost.OpenStoreAsync();
        EtcdPort port = _serverPort ??= await EtcdPort.OpenAsync(_server, beforeRequest: http => ServerPause.WaitAsync(http.RequestAborted));
        services.AddRaftKvClient(options => (options.EndPoints, options.RequestTimeout) = (port.Url, RequestTimeout));
        // With a client, the recipe omits the checks of a member.
        services.PostConfigure<HealthCheckServiceOptions>(static checks => checks.Registrations
            .Where(static check => check.Name is "raftkv-live" or "raftkv-ready" or "raftkv-quorum").ToList()
            .ForEach(check => checks.Registrations.Remove(check)));
    }
}
