using System.Text.Json.Nodes;
using RaftKv.Client;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Node;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "Audit trail".</summary>
public sealed class AuditTests
{
    private static readonly string Account = $"{Environment.UserName}@{Environment.MachineName}";

    [Fact]
    public async Task The_tool_is_recorded_with_its_certificate_its_account_and_its_keys()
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

        string[] trail = [.. cluster.Log.Lines.Where(line => line.Contains(" via=tool ", StringComparison.Ordinal))];
        Assert.Equal(
            ["put Succeeded", "read Succeeded", "backup Succeeded", "compact Failed", "change-members Failed"],
            trail.Select(line => line.Split(':')[0]));
        Assert.All(trail, line => Assert.Contains($"user=\"CN=client\" account=\"{Account}\" remote=127.0.0.1:", line, StringComparison.Ordinal));
        Assert.EndsWith("key=\"balance/7\"", trail[0], StringComparison.Ordinal);
        Assert.EndsWith("revision=99", trail[3], StringComparison.Ordinal);
        Assert.EndsWith("change=Demote member=1", trail[4], StringComparison.Ordinal);
        Assert.DoesNotContain(cluster.Log.Lines, line => line.Contains("euros", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_operation_that_no_list_contains_is_recorded()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);
        using IOperatorConnection connection = new OperatorAccess { ClusterId = "raftkv", SharedSecret = EmbeddedMembers.Secret }
            .Connect(System.Net.IPEndPoint.Parse(cluster.AddressOf(1)), Until.Patience);

        connection.Send("""{"operation":"rebuild","key":"YQ==","account":"eve\"\n"}"""u8);
        connection.Receive();

        Assert.Contains(cluster.Log.Lines, line => line.EndsWith("reason=\"FormatNotSpoken\" key=\"a\"", StringComparison.Ordinal)
            && line.StartsWith("""rebuild Failed: user="" account="eve\"\x0a" """, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("info")]
    [InlineData("debug")]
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
        await server.SaysAsync("KV/Compact Succeeded");

        string[] trail =
        [
            .. server.Log.Split('\n').Where(line => line.Contains("\"caller\":\"RaftKv.Audit\"", StringComparison.Ordinal))
                .Select(line => JsonNode.Parse(line)!)
                .Select(line => $"{line["action"]} {line["result"]} {line["user"]} {line["account"]} {line["via"]} {line["target"]}"),
        ];
        Assert.Contains("/etcdserverpb.Auth/UserAdd Succeeded   etcd name=\"app\"", trail);
        Assert.Contains("/etcdserverpb.Auth/Authenticate Succeeded   etcd name=\"app\"", trail);
        Assert.Contains("/etcdserverpb.Auth/UserDelete Denied app  etcd name=\"root\"", trail);
        Assert.Contains("/etcdserverpb.KV/Put Denied app  etcd key=\"other\"", trail);
        Assert.Contains($"/etcdserverpb.KV/Put Succeeded root {Account} tool key=\"by-tool\"", trail);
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

        await server.SaysAsync("""GET /console/api/key Succeeded: user=\"root\" """);
        Assert.Matches("""sign-in Denied.*name=\\"app""", server.Log);
    }
}
