using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.FileProviders;
using Microsoft.Extensions.Logging;
using Microsoft.Playwright;
using RaftKv.WebConsole.Tests;

namespace RaftKv.Site.Tests;

/// <summary>A browser, and a server that has the built site below a path, as GitHub Pages does.</summary>
public sealed class SiteVisit : IAsyncDisposable
{
    private const string BasePath = "/project";

    private readonly ConcurrentQueue<string> _problems = [];
    private readonly WebApplication _server;
    private readonly Browser _browser;

    private SiteVisit(WebApplication server, Browser browser, IPage page) => (_server, _browser, Page) = (server, browser, page);

    public static string Root { get; } = FindRoot();

    public IPage Page { get; private set; }

    /// <summary>Errors of scripts, missing files, and requests that would need the internet.</summary>
    public IEnumerable<string> Problems => _problems;

    private string Address => $"{_server.Urls.Single()}{BasePath}/";

    public static async Task<SiteVisit> StartAsync(bool isDark = false)
    {
        string html = Path.Combine(Root, "artifacts", "site", "html");
        Assert.True(Directory.Exists(html), "The site has not been built. Run: dotnet run --project eng/Site");
        Browser browser = await Browser.OpenAsync();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        WebApplication server = builder.Build();
        server.UseFileServer(new FileServerOptions { FileProvider = new PhysicalFileProvider(html), RequestPath = BasePath });
        await server.StartAsync();
        SiteVisit visit = new(server, browser, await browser.NewPageAsync(1400, 1000, isDark));
        await visit.RecordProblemsAsync();
        return visit;
    }

    public Task OpenAsync(string path) => Page.GotoAsync(Address + path);

    /// <summary>Clicks a link that opens a new tab, which becomes <see cref="Page"/>.</summary>
    public async Task<IPage> FollowToNewTabAsync(ILocator link)
    {
        Page = await Page.RunAndWaitForPopupAsync(() => link.ClickAsync());
        Page.SetDefaultTimeout(Browser.WaitLimitMs);
        return Page;
    }

    public Task SaveAsync(string name) => Page.ScreenshotAsync(new() { Path = PathOfScreenshot(name) });

    public static string PathOfScreenshot(string name) => Path.Combine(Root, "artifacts", "site", "screenshots", $"{name}.png");

    public async ValueTask DisposeAsync()
    {
        await _browser.DisposeAsync();
        await _server.DisposeAsync();
    }

    private async Task RecordProblemsAsync()
    {
        Page.Context.WebError += (_, error) => _problems.Enqueue(error.Error);
        Page.Context.Response += (_, response) =>
        {
            if (response.Status >= 400)
                _problems.Enqueue($"{response.Status} {response.Url}");
        };
        string origin = _server.Urls.Single() + "/";
        await Page.Context.RouteAsync(url => !url.StartsWith(origin, StringComparison.Ordinal), route =>
        {
            _problems.Enqueue($"The site requested {route.Request.Url}.");
            return route.AbortAsync();
        });
    }

    private static string FindRoot()
    {
        string root = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(root, "RaftKv.sln")))
            root = Path.GetDirectoryName(root)!;
        return root;
    }
}
