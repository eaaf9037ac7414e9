using System.Net;
using System.Text.Json.Nodes;

namespace RaftKv.WebConsole.Tests;

/// <summary>Who may do what.</summary>
public sealed class GateTests
{
    private static readonly string[] Orders = ["key", "transfer", "remove", "compact", "backup"];

    [Fact]
    public async Task The_console_rejects_writes_unless_the_application_allows_them()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await host.Store.PutAsync("a", "1");

        foreach (string order in Orders)
        {
            (HttpStatusCode status, JsonNode response) = await host.PostAsync($"api/{order}", new { key = "YQ", revision = 2, member = 1 });
            Assert.Equal(HttpStatusCode.Forbidden, status);
            Assert.Contains("AllowsWrites", (string?)response["error"], StringComparison.Ordinal);
        }

        Assert.False((bool)(await host.GetAsync("api/status"))["mayWrite"]!);
        Assert.Equal("1", (await host.Store.GetAsync("a"))?.ValueText);
    }

    [Fact]
    public async Task A_policy_decides_who_may_write()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.WritePolicy = "Operators");
        object order = new { key = "YQ", text = "1", revision = 0 };

        (HttpStatusCode anybody, _) = await host.PostAsync("api/key", order);
        (HttpStatusCode accepted, _) = await host.PostAsync("api/key", order, (ConsoleHost.OperatorHeader, "yes"));

        Assert.Equal((HttpStatusCode.Forbidden, HttpStatusCode.OK), (anybody, accepted));
        Assert.Equal("1", (await host.Store.GetAsync("a"))?.ValueText);
    }

    [Theory]
    [InlineData("Origin", "http://elsewhere.example", HttpStatusCode.Forbidden)]
    [InlineData("Origin", "null", HttpStatusCode.Forbidden)]
    [InlineData("Sec-Fetch-Site", "cross-site", HttpStatusCode.Forbidden, Traits = ["Category", "Long"])]
    [InlineData("Sec-Fetch-Site", "same-site", HttpStatusCode.Forbidden, Traits = ["Category", "Long"])]
    [InlineData("Sec-Fetch-Site", "same-origin", HttpStatusCode.OK)]
    public async Task Cross_site_requests_are_rejected(string header, string value, HttpStatusCode expected)
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        using HttpRequestMessage request = new(HttpMethod.Get, "api/keys");
        request.Headers.Add(header, value);

        using HttpResponseMessage read = await host.Client.SendAsync(request, TestContext.Current.CancellationToken);
        (HttpStatusCode write, _) = await host.PostAsync("api/key", new { key = "YQ", text = "1", revision = 0 }, (header, value));

        Assert.Equal((expected, expected), (read.StatusCode, write));
        Assert.Equal(expected == HttpStatusCode.OK, await host.Store.GetAsync("a") is not null);
    }

    [Fact]
    public async Task A_post_without_an_origin_header_is_forbidden()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        using StringContent order = new("""{"key":"YQ","text":"1","revision":0}""");

        using HttpResponseMessage response = await host.Client.PostAsync("api/key", order, TestContext.Current.CancellationToken);

        Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
        Assert.Null(await host.Store.GetAsync("a"));
    }

    [Fact]
    public async Task The_content_security_policy_allows_only_the_scripts_of_the_console()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();

        using HttpResponseMessage moved = await host.Client.GetAsync(new Uri(host.Address, "/raftkv"), TestContext.Current.CancellationToken);
        using HttpResponseMessage page = await host.Client.GetAsync("", TestContext.Current.CancellationToken);
        using HttpResponseMessage script = await host.Client.GetAsync("console.js", TestContext.Current.CancellationToken);

        Assert.Equal("/raftkv/", moved.Headers.Location?.OriginalString);
        string policy = Assert.Single(page.Headers.GetValues("Content-Security-Policy"));
        Assert.StartsWith("default-src 'none'; script-src 'self';", policy, StringComparison.Ordinal);
        Assert.DoesNotContain("unsafe", policy, StringComparison.Ordinal);
        Assert.Equal("text/javascript", script.Content.Headers.ContentType?.MediaType);
    }

    [Theory]
    [InlineData("key", """{"key":"*","text":"1","revision":0}""")]
    [InlineData("key", """{"key":"","text":"1","revision":0}""")]
    [InlineData("key", "[]")]
    [InlineData("key", "")]
    [InlineData("remove", """{"member":7}""")]
    [InlineData("compact", """{"revision":1000000}""")]
    public async Task An_invalid_request_is_rejected_with_a_reason(string path, string order)
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        using HttpRequestMessage request = new(HttpMethod.Post, $"api/{path}") { Content = new StringContent(order) };
        request.Headers.Add("X-RaftKv-Console", "1");

        using HttpResponseMessage response = await host.Client.SendAsync(request, TestContext.Current.CancellationToken);

        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        string text = await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        Assert.True(((string?)JsonNode.Parse(text)!["error"])!.Length > 10, text);
    }
}
