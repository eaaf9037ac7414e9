using System.Net;
using System.Net.Http.Headers;
using System.Text;

namespace RaftKv.Etcd.Tests;

/// <summary>The console of a server, as browsers ask for it.</summary>
public sealed class ConsoleTests
{
    [Fact, External]
    public async Task With_authentication_the_console_admits_only_users_who_may_read_all_keys()
    {
        await using TestServer server = await TestServer.StartAsync("--enable-console");
        // Each browser has cookies of its own.
        using HttpClient outsider = new();
        Assert.Contains("<title>", await outsider.GetStringAsync($"{server.Url}/console/"), StringComparison.Ordinal);
        Assert.Contains("\"mayWrite\":false", await outsider.GetStringAsync($"{server.Url}/console/api/status"), StringComparison.Ordinal);

        foreach (string command in (string[])["user add root:secret", "user add guest:guest", "user grant-role root root", "auth enable"])
            await Etcdctl.RunAsync(server, command);
        string status = $"{server.Url}/console/api/status";
        using HttpResponseMessage refused = await outsider.GetAsync(status);
        Assert.Equal((HttpStatusCode.Unauthorized, "Basic"), (refused.StatusCode, refused.Headers.WwwAuthenticate.Single().Scheme));
        Assert.Equal(HttpStatusCode.Unauthorized, await QueryAsync(status, "guest:guest"));
        Assert.Equal(HttpStatusCode.Unauthorized, await QueryAsync(status, "root:other"));
        Assert.Equal(HttpStatusCode.Unauthorized, await QueryAsync($"{server.Url}/console", "nonsense"));

        using HttpClient root = new();
        root.DefaultRequestHeaders.Authorization = Password("root:secret");
        Assert.Contains("\"members\":", await root.GetStringAsync(status), StringComparison.Ordinal);
        root.DefaultRequestHeaders.Authorization = null;
        Assert.Contains("\"members\":", await root.GetStringAsync(status), StringComparison.Ordinal);
    }

    [Fact, External, Slow]
    public async Task A_console_cookie_is_invalid_after_roles_change()
    {
        using CertificateFolder files = new();
        await using TestServer server =
            await TestServer.StartAsync("--enable-console", $"--auth-token=jwt,sign-method=RS256,priv-key={files["server.key"]}");
        foreach (string command in (string[])["user add root:secret", "user grant-role root root", "auth enable"])
            await Etcdctl.RunAsync(server, command);
        string status = $"{server.Url}/console/api/status";
        using HttpClient root = new();
        root.DefaultRequestHeaders.Authorization = Password("root:secret");
        await root.GetStringAsync(status);

        await Etcdctl.RunAsync(server, "--user=root:secret role add readers");

        root.DefaultRequestHeaders.Authorization = null;
        using HttpResponseMessage requested = await root.GetAsync(status);
        Assert.Equal(HttpStatusCode.Unauthorized, requested.StatusCode);
        root.DefaultRequestHeaders.Authorization = Password("root:secret");
        Assert.Contains("\"members\":", await root.GetStringAsync(status), StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public async Task The_console_shows_the_name_of_a_server_beside_its_ID()
    {
        await using TestServer server = await TestServer.StartAsync("--enable-console");
        using HttpClient browser = new();

        Assert.Matches("\"name\":\"[^ \"]+ \\([0-9a-f]+\\)\"", await browser.GetStringAsync($"{server.Url}/console/api/status"));
    }

    [Long]
    [Fact]
    public async Task The_console_is_disabled_by_default()
    {
        await using TestServer server = await TestServer.StartAsync();
        using HttpClient browser = new();
        using HttpResponseMessage response = await browser.GetAsync($"{server.Url}/console/");
        Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
    }

    private static async Task<HttpStatusCode> QueryAsync(string url, string password)
    {
        using HttpClient browser = new();
        browser.DefaultRequestHeaders.Authorization = Password(password);
        using HttpResponseMessage response = await browser.GetAsync(url);
        return response.StatusCode;
    }

    private static AuthenticationHeaderValue Password(string both) => new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(both)));
}
