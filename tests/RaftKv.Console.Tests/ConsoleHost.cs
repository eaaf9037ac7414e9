using System.Net;
using System.Net.Http.Json;
using System.Security.Claims;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Tests.Support;

namespace RaftKv.WebConsole.Tests;

/// <summary>An application with a store of one member and a console at <c>/raftkv</c>.</summary>
internal sealed class ConsoleHost : IAsyncDisposable
{
    /// <summary>A request with this header comes from a user whom the policy <c>Operators</c> accepts. Its value is the name.</summary>
    public const string OperatorHeader = "X-Operator";

    private readonly TemporaryFolder _folder;
    private readonly WebApplication _app;

    private ConsoleHost(TemporaryFolder folder, WebApplication app)
    {
        (_folder, _app) = (folder, app);
        Address = new Uri(app.Urls.Single() + "/raftkv/");
        Client = new HttpClient(new HttpClientHandler { AllowAutoRedirect = false }) { BaseAddress = Address };
    }

    public Uri Address { get; }

    /// <summary>Sends nothing that a program would not.</summary>
    public HttpClient Client { get; }

    public KeyValueStore Store => _app.Services.GetRequiredService<KeyValueStore>();

    public static async Task<ConsoleHost> StartAsync(
        Action<WebConsoleOptions>? configure = null, Dictionary<string, string?>? settings = null, Action<RaftKvBuilder>? add = null)
    {
        TemporaryFolder folder = new();
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = folder.Path });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddInMemoryCollection(
            new Dictionary<string, string?> { ["RaftKv:RequestTimeout"] = "00:01:00", ["RaftKv:LogSegmentBytes"] = "65536" });
        builder.Configuration["RaftKv:DataDirectory"] = Path.Combine(folder.Path, "data", "raftkv-1");
        if (settings?.ContainsKey("RaftKv:Peers") != true)
            builder.Configuration["RaftKv:Voters"] = "1";
        builder.Configuration.AddInMemoryCollection(settings ?? []);
        builder.Logging.ClearProviders();
        builder.Services.AddRouting();
        builder.Services.AddAuthorization(static policies => policies.AddPolicy("Operators", static policy => policy.RequireClaim("operator")));
        RaftKvBuilder store = builder.AddRaftKv();
        add?.Invoke(store);
        WebApplication app = builder.Build();
        app.Use((context, next) =>
        {
            if (context.Request.Headers.TryGetValue(OperatorHeader, out var name))
                context.User = new ClaimsPrincipal(new ClaimsIdentity([new("operator", "yes"), new(ClaimTypes.Name, $"{name}")], "test"));
            return next(context);
        });
        app.MapRaftKvConsole("/raftkv", configure).AllowAnonymous();
        await app.StartAsync(TestContext.Current.CancellationToken);
        ConsoleHost host = new(folder, app);
        await host.Store.WaitForLeaderAsync(TestContext.Current.CancellationToken);
        return host;
    }

    public async Task<JsonNode> GetAsync(string path) =>
        (await Client.GetFromJsonAsync<JsonNode>(path, TestContext.Current.CancellationToken))!;

    /// <summary>Sends an order as a program does, and gives back what came of it.</summary>
    public async Task<(HttpStatusCode Status, JsonNode Response)> PostAsync(string path, object order, params (string Name, string Value)[] headers)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, path) { Content = JsonContent.Create(order, options: JsonSerializerOptions.Web) };
        request.Headers.Add(ConsoleGateHeader, "1");
        foreach ((string name, string value) in headers)
            request.Headers.Add(name, value);
        using HttpResponseMessage response = await Client.SendAsync(request, TestContext.Current.CancellationToken);
        return (response.StatusCode, (await response.Content.ReadFromJsonAsync<JsonNode>(TestContext.Current.CancellationToken))!);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await _app.StopEvenIfRemovedAsync();
        await _app.DisposeAsync();
        _folder.Dispose();
    }

    private const string ConsoleGateHeader = "X-RaftKv-Console";
}
