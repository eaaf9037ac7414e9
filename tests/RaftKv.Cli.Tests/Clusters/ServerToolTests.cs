using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftKv.Cli.Tests.Support;
using RaftKv.Client;

namespace RaftKv.Cli.Tests.Clusters;

/// <summary>The commands of <c>raftkv</c> for running clusters, on servers.</summary>
public sealed partial class ServerToolTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "External"])]
    public async Task The_key_commands_work_against_a_server_as_they_do_against_an_application(bool isEtcd)
    {
        if (isEtcd)
            Programs.Require("etcd");
        using TemporaryFolder folder = new();
        await using TestServer server = isEtcd ? (await TestServer.StartEtcdAsync())! : await TestServer.StartAsync();
        await KeyCommandSteps.FollowAsync(command => Tool.RunAsync([.. command, $"--endpoints={server.Url}"]), folder.Path);
        Assert.Contains("has 1 voter, of which 0 more may fail.", await Tool.SucceedAsync("status", "--wait", $"--endpoints={server.Url}"),
            StringComparison.Ordinal);

        await using RaftKvClient client = new(server.Url);
        Task<string> facts = client.Administration.CollectFactsAsync(withHashes: false, Cancel);
        if (isEtcd)
            Assert.Equal(RaftKvError.FormatNotSpoken, (await Assert.ThrowsAsync<RaftKvException>(() => facts)).Error);
        else
            Assert.NotNull(JsonNode.Parse(await facts));
    }

    [Long]
    [Fact]
    public async Task The_tool_lists_members_moves_the_leader_and_changes_membership_through_one_endpoint()
    {
        List<TestServer> servers = [.. await TestServer.StartThreeAsync(processes: 0)];
        Task<string> SucceedAsync(params string[] command) => Tool.SucceedAsync([.. command, $"--endpoints={servers[0].Url}"]);
        async Task<JsonNode?[]> MembersAsync(int voters) =>
            [.. JsonNode.Parse(await SucceedAsync("status", $"--voters={voters}", "-o", "json"))!["members"]!.AsArray()];
        try
        {
            foreach (string name in (string[])["b", "c"])
            {
                await MembersAsync(3);
                await SucceedAsync("move-leader", name);
                Assert.Equal(name, (string?)Assert.Single(await MembersAsync(3), member => (string?)member!["role"] == "leader")!["name"]);
            }
            int port = TestServer.FreePort();
            string reported = await SucceedAsync("member", "add", $"http://127.0.0.1:{port}", "--learner");
            string cluster = reported[(reported.IndexOf("--initial-cluster=", StringComparison.Ordinal) + "--initial-cluster=".Length)..].Trim();
            servers.Add(await TestServer.StartAddedAsync("d", port, cluster.Replace("NAME", "d", StringComparison.Ordinal)));
            Assert.Equal(4, (await MembersAsync(3)).Length);
            await SucceedAsync("member", "promote", $"http://127.0.0.1:{port}");
            await MembersAsync(4);
            await SucceedAsync("member", "remove", "b", "--yes");
            Assert.Equal(["a", "c", "d"], (await MembersAsync(3)).Select(member => (string?)member!["name"]).Order());
        }
        finally
        {
            await Task.WhenAll(servers.Select(server => server.DisposeAsync().AsTask()));
        }
    }

    [Long]
    [Fact]
    public async Task The_tool_forces_an_erasure_that_waits_for_failing_backups()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows cannot replace a link to a folder with a file.");
        using TemporaryFolder folder = new();
        (string backups, string obstacle) = (Path.Combine(folder.Path, "backups"), Path.Combine(folder.Path, "obstacle"));
        // A link can be replaced atomically. A folder that is missing even briefly ends the backup chain, and then no erasure waits.
        Directory.CreateSymbolicLink(backups, Directory.CreateDirectory($"{backups}-files").FullName);
        await using TestServer server = await TestServer.StartAsync($"--backup-folder={backups}", "--backup-interval=1s");
        Task<string> SucceedAsync(params string[] command) => Tool.SucceedAsync([.. command, $"--endpoints={server.Url}"]);
        async Task<JsonNode> ReportAsync(params string[] command) =>
            JsonNode.Parse((await Tool.RunAsync([.. command, "-o", "json", $"--endpoints={server.Url}"])).Output)!;
        await SucceedAsync("put", "customer", "Ada");
        await Until.True(async () => (await ReportAsync("doctor"))["lastBackupAgeSeconds"] is not null, "the first backup is saved");
        await File.WriteAllTextAsync(obstacle, "a file where the folder should be", Cancel);
        File.Move(obstacle, backups, overwrite: true);
        await SucceedAsync("delete", "customer", "--yes");
        Assert.NotNull((await ReportAsync("erase", "--yes", "--wait=0"))["pending"]);

        JsonNode forced = await ReportAsync("erase", "--force", "--yes", "--wait=0");

        Assert.Null(forced["pending"]);
        Assert.True((long)forced["revision"]! > 0);
    }

    [Long]
    [Fact]
    public async Task The_tool_is_subject_to_user_permissions_and_the_peer_port_rejects_operators()
    {
        using CertificateFolder files = new();
        string peer = $"127.0.0.1:{TestServer.FreePort()}";
        await using TestServer server = await TestServer.StartSecureAsync(files, "--bcrypt-cost=4",
            $"--listen-peer-urls=https://{peer}", $"--initial-advertise-peer-urls=https://{peer}", $"--initial-cluster=default=https://{peer}");
        RaftKvClientOptions options =
            new() { EndPoints = server.Url, TrustedCaFile = files["ca.crt"], CertificateFile = files["client.crt"], KeyFile = files["client.key"] };
        await using (RaftKvClient client = new(options))
            await EnableUsersAsync(client);
        string[] tls = [$"--cacert={files["ca.crt"]}", $"--cert={files["peer.crt"]}", $"--key={files["peer.key"]}"];
        string[] at = [$"--endpoints={server.Url}", .. tls];

        await Tool.SucceedAsync(["put", "a", "1", "--user=root:sesame", .. at]);
        await Tool.SucceedAsync(["status", "--user=guest:welcome", .. at]);
        foreach (string[] command in (string[][])[["get", "a"], ["delete", "a", "-y"], ["member", "add", $"https://{peer}0"]])
            Assert.Contains("permission denied", (await Tool.RunAsync([.. command, "--user=guest:welcome", .. at])).Output, StringComparison.Ordinal);
        (options.User, options.Password) = ("guest", "welcome");
        await using RaftKvClient guest = new(options);
        RaftKvException denied = await Assert.ThrowsAsync<RaftKvException>(() => guest.Administration.CollectFactsAsync(false, Cancel));
        Assert.Equal(RaftKvError.AccessDenied, denied.Error);

        (int exitCode, string refusal) = await Tool.RunAsync(["get", "a", $"--peers={peer}", "--cluster-id=etcd", .. tls]);
        Assert.Equal((1, true), (exitCode, refusal.Contains("does not accept operator connections on this port", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Every_command_can_write_json()
    {
        Queue<string[]> open = new(Command().Matches((await Tool.RunAsync("--help")).Output).Select(found => (string[])[found.Groups[1].Value]));
        Assert.True(open.Count > 15, "Few commands are listed.");
        while (open.TryDequeue(out string[]? command))
        {
            string[] help = (await Tool.SucceedAsync([.. command, "--help"])).Split("Commands:");
            if (help is [var usage])
                Assert.True(usage.Contains("--write-out", StringComparison.Ordinal), $"raftkv {string.Join(' ', command)} has no -o json.");
            foreach (Match inner in Inner().Matches(help.ElementAtOrDefault(1) ?? ""))
                open.Enqueue([.. command, inner.Groups[1].Value]);
        }
    }

    private static async Task EnableUsersAsync(RaftKvClient client)
    {
        Client.Administration.UserAdministration users = client.Administration.Users;
        await users.AddAsync("root", "sesame", Cancel);
        await users.AddAsync("guest", "welcome", Cancel);
        await users.GrantRoleAsync("root", "root", Cancel);
        await users.EnableAsync(Cancel);
    }

    [GeneratedRegex("^  raftkv (?!serve)([a-z][a-z-]*)", RegexOptions.Multiline)]
    private static partial Regex Command();

    [GeneratedRegex("^  ([a-z][a-z-]*)", RegexOptions.Multiline)]
    private static partial Regex Inner();
}
