using System.Net.ServerSentEvents;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace RaftKv.Hosting.Tests.Web;

/// <summary>A web application on Kestrel, with an HTTP client for it.</summary>
internal sealed class WebReplica(WebApplication app, LineLogger log) : IAsyncDisposable
{
    public WebApplication App => app;

    public LineLogger Log => log;

    public HttpClient Client { get; } =
        new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri(app.Urls.Single()), Timeout = Until.WaitLimit };

    public static async Task<WebReplica> StartAsync(Action<WebApplicationBuilder> add, Action<WebApplication> map, string environment = "Production")
    {
        LineLogger log = new();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(
            new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory, EnvironmentName = environment });
        builder.Services.AddSingleton<ILoggerFactory>(log);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        add(builder);
        WebApplication app = builder.Build();
        map(app);
        await app.StartAsync();
        return new WebReplica(app, log);
    }

    /// <summary>Reads server-sent events as a browser does. It throws if the server aborts the stream.</summary>
    public async IAsyncEnumerable<SseItem<string>> ListenAsync(string path, string? lastEventId = null)
    {
        using CancellationTokenSource deadline = new(Until.WaitLimit, TimeProvider.System);
        using HttpRequestMessage request = new(HttpMethod.Get, path);
        if (lastEventId is not null)
            request.Headers.Add("Last-Event-ID", lastEventId);
        using HttpResponseMessage response = await Client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, deadline.Token);
        Assert.Equal("text/event-stream", response.EnsureSuccessStatusCode().Content.Headers.ContentType?.MediaType);
        Stream body = await response.Content.ReadAsStreamAsync(deadline.Token);
        await foreach (SseItem<string> item in SseParser.Create(body).EnumerateAsync(deadline.Token))
            yield return item;
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await app.StopAsync();
        await app.DisposeAsync();
    }
}
