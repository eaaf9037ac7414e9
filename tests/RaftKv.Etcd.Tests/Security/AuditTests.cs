using System.Text.Json.Nodes;
using RaftKv.Client;
using RaftKv.Node;
using RaftKv.Node.Transport;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "Audit trail".</summary>
public sealed class AuditTests
{
    private static readonly string Account = $"{Environment.UserName}@{Environment.MachineName}";

    [Fact]
    public async Task Tool_calls_are_audited_with_the_certificate_account_and_affected_keys()
    {
        using CertificateFolder files = new();
        PemCertificateSource Members(int member) => new(files["peer.crt"], files["peer.key"], files["ca.crt"]) { AcceptsUnnamed = true };
        await using EmbeddedMembers cluster = await new EmbeddedMembers { SharedSecret = null, Certificates = Members }.StartAsync(1);
        cluster.Variables.Remove("RAFTKV_SECRET");
        string[] tls = [$"--cacert={files["ca.crt"]}", $"--cert={files["client.crt"]}", $"--key={files["client.key"]}"];

        await cluster.SucceedAsync(["put", "balance/7", "1000 euros", .. tls]);
        await cluster.SucceedAsync(["get", "balance/7", .. tls]);
        await cluster.SucceedAsync(["status", .. tls]);
        await cluster.SucceedAsync(["snapshot", "save", Path.Combine(cluster.Folder, "copy"), .. tls]);
        await cluster.RunAsync(["compact", "99", "--yes", .. tls]);
        await cluster.RunAsync(["member", "demote", "1", .. tls]);
        await cluster.RunAsync(["watch", "balance/", "--from-revision=99", .. tls]);
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "keys.json"), """{"keys":[{"key":"balance/8","value":"5 euros"}]}""");
        await cluster.SucceedAsync(["import", Path.Combine(cluster.Folder, "keys.json"), .. tls]);

        string[] trail = [.. cluster.Log.Lines.Where(line => line.Contains(" via=tool ", StringComparison.Ordinal))];
        Assert.Equal(
            [
                "put Succeeded", "read Succeeded", "backup Succeeded", "compact Failed", "change-members Failed", "watch Succeeded",
                "import-compare Succeeded", "import-probe Succeeded", "import Succeeded",
            ],
            trail.Select(line => line.Split(':')[0]));
        Assert.All(trail, line => Assert.Contains($"user=\"CN=client\" account=\"{Account}\" remote=127.0.0.1:", line, StringComparison.Ordinal));
        Assert.EndsWith("key=\"balance/7\"", trail[0], StringComparison.Ordinal);
        Assert.EndsWith("revision=99", trail[3], StringComparison.Ordinal);
        Assert.EndsWith("change=Demote target.member=1", trail[4], StringComparison.Ordinal);
        Assert.EndsWith("pairs.key=\"balance/8\"", trail[^1], StringComparison.Ordinal);
        Assert.DoesNotContain(cluster.Log.Lines, line => line.Contains("euros", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_unknown_operation_is_audited()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);
        using IOperatorConnection connection = new OperatorAccess { ClusterId = "raftkv", SharedSecret = EmbeddedMembers.Secret }
            .Connect(System.Net.IPEndPoint.Parse(cluster.AddressOf(1)), Until.WaitLimit);

        connection.Send("""{"operation":"rebuild","key":"YQ==","account":"eve\"\n"}"""u8);
        connection.Receive();

        Assert.Contains(cluster.Log.Lines, line => line.EndsWith("reason=\"FormatNotSpoken\" key=\"a\"", StringComparison.Ordinal)
            && line.StartsWith("""rebuild Failed: user="" account="eve\"\x0a" """, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("info")]
    [InlineData("debug", Traits = ["Category", "Long"])]
    public async Task A_server_records_administration_denials_and_the_tool_but_key_writes_only_at_debug_level(string level)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4", $"--log-level={level}");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        await using RaftKvClient app = Accounts.Connect(server, "app");

        await app.PutAsync("app/1", "1000 euros");
        await Assert.ThrowsAsync<RaftKvException>(() => app.PutAsync("other", "2000 euros").AsTask());
        await Assert.ThrowsAsync<RaftKvException>(() => app.Administration.Users.RemoveAsync("root"));
        await Tool.SucceedAsync("put", "by-tool", "3000 euros", $"--endpoints={server.Url}", $"--user=root:{Accounts.Password}");
        await root.CompactAsync(3);
        await server.ReportsAsync("KV/Compact Succeeded");

        string[] trail = TrailOf(server);
        Assert.Contains("/etcdserverpb.Auth/UserAdd Succeeded   etcd name=\"app\"", trail);
        Assert.Contains("/etcdserverpb.Auth/UserGrantRole Succeeded   etcd target.user=\"app\" role=\"app\"", trail);
        Assert.Contains("/etcdserverpb.Auth/Authenticate Succeeded   etcd name=\"app\"", trail);
        Assert.Contains("/etcdserverpb.Auth/UserDelete Denied app  etcd name=\"root\"", trail);
        Assert.Contains("/etcdserverpb.KV/Put Denied app  etcd key=\"other\"", trail);
        Assert.Contains(trail, line => line.StartsWith($"/etcdserverpb.KV/Txn Succeeded root {Account} tool ", StringComparison.Ordinal)
            && line.Contains("key=\"by-tool\"", StringComparison.Ordinal));
        Assert.Contains("/etcdserverpb.KV/Compact Succeeded root  etcd revision=3", trail);
        Assert.Equal(level == "debug", trail.Contains("/etcdserverpb.KV/Put Succeeded app  etcd key=\"app/1\""));
        Assert.DoesNotContain("euros", server.Log, StringComparison.Ordinal);
        Assert.DoesNotContain(Accounts.Password, server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_server_records_who_signs_in_to_its_console_and_reads_a_key()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4", "--enable-console");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        await root.PutAsync("a", "1");
        using HttpClient browser = new();

        foreach (string user in (string[])["app", "root"])
        {
            browser.DefaultRequestHeaders.Authorization = new("Basic", Seat.Base64($"{user}:{Accounts.Password}"));
            using HttpResponseMessage response = await browser.GetAsync($"{server.Url}/console/api/key?key=a");
        }

        await server.ReportsAsync("""GET /console/api/key Succeeded: user=\"root\" """);
        Assert.Matches("""sign-in Denied.*name=\\"app""", server.Log);
    }

    [Fact]
    public async Task Every_refused_read_and_watch_is_recorded_as_the_client_sent_it()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        string token = await LogInAsync(server);

        foreach ((string? caller, string key) in ((string?, string)[])[(null, "anonymous"), ("a.b", "forged"), (token, "other")])
        {
            await FirstLineAsync(server, "kv/range", caller, $$"""{"key":"{{Seat.Base64(key)}}"}""");
            await FirstLineAsync(server, "watch", caller, WatchOf(key));
            string user = caller == token ? "app" : "";
            await ExpectAsync(server, $"/etcdserverpb.KV/Range Denied {user}  etcd key=\"{key}\" sort_order=None sort_target=Key");
            await ExpectAsync(server, $"/etcdserverpb.Watch/Watch Denied {user}  etcd key=\"{key}\"");
        }
        await FirstLineAsync(server, "watch", token, WatchOf("app/1"), async () =>
        {
            await root.Administration.Users.RemoveAsync("app");
            await root.PutAsync("app/1", "1");
            await ExpectAsync(server, "/etcdserverpb.Watch/Watch Denied app  etcd key=\"app/1\"");
        });

        static string WatchOf(string key) => $$$"""{"create_request":{"key":"{{{Seat.Base64(key)}}}"}}""";
    }

    [Fact]
    [Long]
    public async Task An_expired_token_is_recorded_only_at_debug_level()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4", "--log-level=debug", "--auth-token-ttl=1");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        string token = await LogInAsync(server);
        long issued = TimeProvider.System.GetTimestamp();
        await Until.True(() => TimeProvider.System.GetElapsedTime(issued).TotalSeconds > 1.1, "the token has expired");

        await FirstLineAsync(server, "kv/range", token, """{"key":"YQ=="}""");

        await server.ReportsAsync("KV/Range Denied");
        string line = server.Log.Split('\n').Single(line => line.Contains("KV/Range Denied", StringComparison.Ordinal));
        Assert.Equal("debug", (string?)JsonNode.Parse(line)!["level"]);
    }

    private static string[] TrailOf(TestServer server) =>
    [
        .. server.Log.Split('\n').Where(line => line.Contains("\"caller\":\"RaftKv.Audit\"", StringComparison.Ordinal))
            .Select(line => JsonNode.Parse(line)!)
            .Select(line => $"{line["action"]} {line["result"]} {line["user"]} {line["account"]} {line["via"]} {line["target"]}"),
    ];

    private static Task ExpectAsync(TestServer server, string entry) => Until.True(() => TrailOf(server).Contains(entry), $"the trail has {entry}");

    private static async Task<string> LogInAsync(TestServer server) => (string)JsonNode.Parse(
        await FirstLineAsync(server, "auth/authenticate", null, $$"""{"name":"app","password":"{{Accounts.Password}}"}"""))!["token"]!;

    private static async Task<string> FirstLineAsync(TestServer server, string path, string? token, string body, Func<Task>? whileOpen = null)
    {
        using HttpClient http = new();
        using HttpRequestMessage request = new(HttpMethod.Post, $"{server.Url}/v3/{path}") { Content = new StringContent(body) };
        if (token is not null)
            request.Headers.TryAddWithoutValidation("Authorization", token);
        using HttpResponseMessage response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using StreamReader lines = new(await response.Content.ReadAsStreamAsync());
        string first = (await lines.ReadLineAsync())!;
        await (whileOpen?.Invoke() ?? Task.CompletedTask);
        return first;
    }
}
