using System.Net;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Tests;

/// <summary>Source: docs/operating/console.md, "Restrict access". A header with the name of a scheme signs a user in to that scheme.</summary>
public sealed class AccessTests : IAsyncDisposable
{
    private const string Customers = "Customers", Staff = "Staff", CallerHeader = "X-Caller";

    private static readonly string[] Paths =
        ["", "console.js", "api/status", "api/keys", "api/key?key=apple", "api/leases", "api/locks", "api/watch"];

    private readonly LineLogger _log = new();
    private readonly HttpClient _browser = new(new SocketsHttpHandler { UseProxy = false });
    private WebApplication? _app;

    private KeyValueStore Store => _app!.Services.GetRequiredService<KeyValueStore>();

    [Theory]
    [InlineData("nothing")]
    [InlineData("write policy")]
    [InlineData("fallback policy")]
    [InlineData("authorized group")]
    [InlineData("anonymous group")]
    [InlineData("authorization that a group overrides")]
    [InlineData("blank policy name")]
    [InlineData("default policy")]
    [InlineData("default policy and write policy")]
    [InlineData("only a scheme")]
    public async Task The_console_serves_nobody_until_access_is_chosen_on_the_console_itself(string choice)
    {
        await StartAsync(
            app => _ = choice switch
            {
                "write policy" => app.MapRaftKvConsole("/raftkv", static console => console.WritePolicy = Staff),
                "authorized group" => app.MapGroup("").RequireAuthorization().MapRaftKvConsole("/raftkv"),
                "anonymous group" => app.MapGroup("").AllowAnonymous().MapRaftKvConsole("/raftkv"),
                "authorization that a group overrides" => app.MapGroup("").AllowAnonymous().MapRaftKvConsole("/raftkv").RequireAuthorization(Staff),
                "blank policy name" => app.MapRaftKvConsole("/raftkv").RequireAuthorization(""),
                "default policy" => app.MapRaftKvConsole("/raftkv").RequireAuthorization(),
                "default policy and write policy" =>
                    app.MapRaftKvConsole("/raftkv", static console => console.WritePolicy = Staff).RequireAuthorization(),
                "only a scheme" => app.MapRaftKvConsole("/raftkv").RequireAuthorization(new AuthorizeAttribute { AuthenticationSchemes = Customers }),
                _ => app.MapRaftKvConsole("/raftkv"),
            },
            hasFallbackPolicy: choice == "fallback policy");

        foreach (string path in Paths)
            Assert.Equal((path, HttpStatusCode.Forbidden), (path, await GetAsync(path, (Customers, "carl"))));
        Assert.Contains("RequireAuthorization", Assert.Single(_log.Warnings, static line => line.EventId == 190).Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("anonymous")]
    [InlineData("policy name")]
    [InlineData("inline policy")]
    [InlineData("role")]
    public async Task A_choice_on_the_console_admits_callers_from_any_address_and_by_any_name(string choice)
    {
        await StartAsync(app => _ = choice switch
        {
            "anonymous" => app.MapRaftKvConsole("/raftkv").AllowAnonymous(),
            "policy name" => app.MapRaftKvConsole("/raftkv").RequireAuthorization(Staff),
            "role" => app.MapRaftKvConsole("/raftkv").RequireAuthorization(new AuthorizeAttribute { Roles = Staff, AuthenticationSchemes = Staff }),
            _ => app.MapRaftKvConsole("/raftkv").RequireAuthorization(static policy => policy.AddAuthenticationSchemes(Staff).RequireUserName("sue")),
        });

        foreach (string path in Paths)
            Assert.Equal(HttpStatusCode.OK, await GetAsync(path, (Staff, "sue"), (CallerHeader, "192.0.2.1"), ("Host", "shop.example")));
        Assert.Equal(choice == "anonymous" ? HttpStatusCode.OK : HttpStatusCode.Unauthorized, await GetAsync("api/keys"));
        Assert.DoesNotContain(_log.Warnings, static line => line.EventId == 190);
    }

    [Fact]
    public async Task In_development_only_local_callers_that_use_a_local_name_need_no_choice()
    {
        await StartAsync(static app => app.MapRaftKvConsole("/raftkv"), "Development");

        foreach (string caller in (string[])["127.0.0.1", "::1", "::ffff:127.0.0.2", "none"])
            Assert.Equal(HttpStatusCode.OK, await GetAsync("api/keys", (CallerHeader, caller), ("Host", "localhost:5000")));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("api/keys", (CallerHeader, "192.0.2.1")));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("api/keys", ("Host", "other.example"), ("Sec-Fetch-Site", "same-origin")));
        Assert.DoesNotContain(_log.Warnings, static line => line.EventId == 190);
    }

    [Fact]
    public async Task The_write_policy_is_evaluated_with_its_own_schemes()
    {
        await StartAsync(MapForCustomersAndStaff);
        _browser.DefaultRequestHeaders.Add(Customers, "carl");

        Assert.Equal((HttpStatusCode.Forbidden, HttpStatusCode.Forbidden, HttpStatusCode.Forbidden), await TryPrivilegesAsync());
        Assert.Contains(_log.Lines, static line => line.Contains("api/key Denied: user=\"carl\"", StringComparison.Ordinal));

        _browser.DefaultRequestHeaders.Add(Staff, "sue");
        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.OK, HttpStatusCode.OK), await TryPrivilegesAsync());
        Assert.Contains(_log.Lines, static line => line.Contains("POST /raftkv/api/key Succeeded: user=\"sue\"", StringComparison.Ordinal));

        async Task<(HttpStatusCode, HttpStatusCode, HttpStatusCode)> TryPrivilegesAsync()
        {
            using HttpResponseMessage edit = await _browser.PostAsJsonAsync("api/key", new { key = "YQ", text = "1", revision = 0 });
            using HttpResponseMessage backup = await _browser.PostAsync("api/backup", null);
            return (edit.StatusCode, backup.StatusCode, await GetAsync("api/key?key=tokens/1"));
        }
    }

    [Fact]
    public async Task Live_settings_are_shown_only_to_users_who_may_write()
    {
        await StartAsync(MapForCustomersAndStaff);
        await Store.PutAsync("settings/Db/Password", "hunter2");

        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("api/key?key=settings/Db/Password", (Customers, "carl")));
        Assert.Equal(HttpStatusCode.OK, await GetAsync("api/key?key=settings/Db/Password", (Customers, "carl"), (Staff, "sue")));
        _browser.DefaultRequestHeaders.Add(Customers, "carl");
        Assert.DoesNotMatch("hunter2|Password", await _browser.GetStringAsync("api/keys?find=Pass"));
    }

    [Theory]
    [InlineData("")]
    [InlineData(" ")]
    public async Task A_blank_write_policy_is_refused(string policy)
    {
        InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(
            () => StartAsync(app => app.MapRaftKvConsole("/raftkv", console => console.WritePolicy = policy)));

        Assert.Contains("WritePolicy", refusal.Message, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        _browser.Dispose();
        if (_app is not null)
        {
            await _app.StopAsync(CancellationToken.None);
            await _app.DisposeAsync();
        }
        _log.Dispose();
    }

    private static void MapForCustomersAndStaff(WebApplication app) =>
        app.MapRaftKvConsole("/raftkv", static console => console.WritePolicy = Staff).RequireAuthorization(Customers);

    private async Task<HttpStatusCode> GetAsync(string path, params (string Name, string Value)[] headers)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, path);
        foreach ((string name, string value) in headers)
            request.Headers.Add(name, value);
        using HttpResponseMessage response = await _browser.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        return response.StatusCode;
    }

    private async Task StartAsync(Action<WebApplication> map, string environment = "Production", bool hasFallbackPolicy = false)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { EnvironmentName = environment });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.AddRaftKv(static options => (options.InMemory, options.RequestTimeout) = (true, Until.WaitLimit))
            .AddLiveConfiguration(builder.Configuration);
        builder.Services.AddSingleton<ILoggerFactory>(_log).AddSingleton(new ConfidentialPrefix("tokens/")).AddRouting();
        builder.Services.AddAuthenticationCore(static options =>
        {
            options.DefaultScheme = Customers;
            options.AddScheme<HeaderScheme>(Customers, null);
            options.AddScheme<HeaderScheme>(Staff, null);
        });
        builder.Services.AddAuthorization(options =>
        {
            options.AddPolicy(Staff, static policy => policy.AddAuthenticationSchemes(Staff).RequireAuthenticatedUser());
            options.AddPolicy(Customers, static policy => policy.RequireAuthenticatedUser());
            options.FallbackPolicy = hasFallbackPolicy ? options.DefaultPolicy : null;
        });
        _app = builder.Build();
        _app.Use(static (context, next) =>
        {
            if (context.Request.Headers[CallerHeader] is [var caller])
                context.Connection.RemoteIpAddress = caller == "none" ? null : IPAddress.Parse(caller!);
            return next(context);
        });
        map(_app);
        await _app.StartAsync(TestContext.Current.CancellationToken);
        _browser.BaseAddress = new Uri($"{_app.Urls.Single()}/raftkv/");
        _browser.DefaultRequestHeaders.Add("X-RaftKv-Console", "1");
        await Store.PutAsync("apple", "1");
        await Store.PutAsync("tokens/1", "1");
    }
}
