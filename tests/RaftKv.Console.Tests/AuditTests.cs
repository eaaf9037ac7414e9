using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Audit;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Tests;

/// <summary>Source: docs/operating/security.md, "Audit trail".</summary>
public sealed class AuditTests : IDisposable
{
    private static readonly (string, string) Alice = (ConsoleHost.OperatorHeader, "alice");

    private readonly LineLogger _trail = new();

    public void Dispose() => _trail.Dispose();

    [Fact]
    public async Task Changes_and_downloads_are_recorded_with_their_user_key_and_result_but_never_a_value()
    {
        await using ConsoleHost host = await StartAsync();
        string key = Base64Url.EncodeToString("balance/7"u8);

        await host.PostAsync("api/key", new { key, text = "1000 euros", revision = 0 }, Alice);
        await ExpectAsync("POST /raftkv/api/key Succeeded", "alice", "reason=\"\" key=\"balance/7\"");
        await host.GetAsync($"api/key?KEYID={key}");
        await ExpectAsync("GET /raftkv/api/key Succeeded", "", "key=\"balance/7\"");
        await host.PostAsync("api/key", new { key, text = "2000 euros", revision = 0 }, Alice);
        await ExpectAsync("POST /raftkv/api/key Failed", "alice", "reason=\"HTTP 409\" key=\"balance/7\"");
        await host.PostAsync("api/key", new { key, text = "3000 euros", revision = 2 });
        await ExpectAsync("POST /raftkv/api/key Denied", "", "key=\"balance/7\" revision=2");
        await host.PostAsync("api/key", new { key, revision = 2 }, Alice);
        await ExpectAsync("POST /raftkv/api/key Succeeded", "alice", "key=\"balance/7\" deletes=true revision=2");
        await host.PostAsync("api/compact", new { revision = 3 }, Alice);
        await ExpectAsync("POST /raftkv/api/compact Succeeded", "alice", "revision=3");
        using HttpRequestMessage backup = new(HttpMethod.Post, "api/backup") { Headers = { { "X-RaftKv-Console", "1" }, { Alice.Item1, "bob" } } };
        using HttpResponseMessage downloaded = await host.Client.SendAsync(backup);
        await ExpectAsync("POST /raftkv/api/backup Succeeded", "bob", "");
        await host.GetAsync("api/status");

        Assert.Equal(7, _trail.Lines.Count);
        Assert.DoesNotContain(_trail.Lines, line => line.Contains("euros", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_watch_is_recorded_when_it_opens_and_only_its_true_resumption_is_not()
    {
        ManualTime time = new();
        await using ConsoleHost host = await ConsoleHost.StartAsync(add: store => store.Services.AddSingleton<TimeProvider>(time)
            .Configure<RaftKvOptions>(static options => options.TimeProvider = TimeProvider.System)
            .AddLogging(logging => logging.AddProvider(new TrailProvider(_trail))));
        await host.Store.PutAsync("a/1", "earlier");
        using StreamReader first = new(await host.Client.GetStreamAsync("api/watch?prefix=a/"));
        await ExpectAsync("GET /raftkv/api/watch Succeeded", "", "prefix=\"a/\"");
        time.Advance(TimeSpan.FromSeconds(30));
        await first.ReadToEndAsync();
        host.Client.DefaultRequestHeaders.Add("Last-Event-ID", "2");

        foreach ((string query, int entries) in ((string, int)[])[("prefixId=Yi8", 2), ("prefix=a/", 2), ("prefix=a/", 3)])
        {
            using Stream stream = await host.Client.GetStreamAsync($"api/watch?{query}");
            Assert.Equal(entries, _trail.Lines.Count);
        }
        await ExpectAsync("GET /raftkv/api/watch Succeeded", "", "prefix=\"b/\"");
    }

    [Theory]
    [InlineData("not JSON")]
    [InlineData("""{"key":"\ud800"}""")]
    [InlineData("""{"\ud800":1}""")]
    [InlineData("""{"a\nb":1,"text":"value"}""")]
    public async Task A_denied_change_is_audited_regardless_of_its_request_body(string body)
    {
        await using ConsoleHost host = await StartAsync();
        using StringContent content = new(body);

        using HttpResponseMessage response = await host.Client.PostAsync("api/key", content);

        Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
        await ExpectAsync("POST /raftkv/api/key Denied", "", "reason=\"HTTP 403\" ");
    }

    [Fact]
    public void Quotes_and_control_characters_in_audited_text_are_escaped()
    {
        AuditTargetBuilder target = new();
        target.AddTextIfLoggable("key", [.. Encoding.UTF8.GetBytes("ü{0}\" user=\"root\\\r\n\u001b[2J\u202e\u2028"), 0xff]);
        target.AddTextIfLoggable("name", Encoding.UTF8.GetBytes(new string('a', 5000)));

        Assert.Equal(
            $$"""key="ü{0}\" user=\"root\\\x0d\x0a\x1b[2J\xe2\x80\xae\xe2\x80\xa8\xff" name="{{new string('a', 1024)}}\..." """.TrimEnd(),
            target.ToString());
    }

    [Fact]
    public void The_audit_of_an_unknown_request_omits_text_that_may_be_a_value()
    {
        using JsonDocument request = JsonDocument.Parse("""{"key":"YT8/","payload":"secret","deep":{"days":30,"force":true,"dry":false}}""");
        AuditTargetBuilder target = new();

        target.AddJson(request.RootElement);

        Assert.Equal("key=\"a??\" deep.days=30 deep.force=true", target.ToString());
    }

    private Task<ConsoleHost> StartAsync() => ConsoleHost.StartAsync(
        static console => console.WritePolicy = "Operators",
        add: store => store.Services.AddLogging(logging => logging.AddProvider(new TrailProvider(_trail))));

    // An action is recorded after its response is sent.
    private Task ExpectAsync(string action, string user, string end) => Until.True(
        () => _trail.Lines.Any(line => line.StartsWith($"{action}: user=\"{user}\" account=\"\" remote=127.0.0.1:", StringComparison.Ordinal)
            && line.Contains(" via=console member=raftkv/1 ", StringComparison.Ordinal) && line.EndsWith(end, StringComparison.Ordinal)),
        $"the trail has {action} by '{user}' with {end}");

    private sealed class TrailProvider(LineLogger trail) : ILoggerProvider
    {
        public ILogger CreateLogger(string categoryName) => categoryName == "RaftKv.Audit" ? trail : new LineLogger();

        public void Dispose() => trail.Dispose();
    }
}
