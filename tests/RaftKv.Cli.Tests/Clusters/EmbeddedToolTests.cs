using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Cli.Tests.Support;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Cli.Tests.Clusters;

/// <summary><c>raftkv</c> on the members inside an application, through their port for members.</summary>
[Long]
public sealed class EmbeddedToolTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_tool_lists_members_moves_the_leader_and_changes_membership_through_one_address()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(3);
        async Task<JsonNode> StatusAsync() => JsonNode.Parse(await cluster.SucceedAsync("status", "--voters=3", "-o", "json"))!;
        JsonNode status = await StatusAsync();
        Assert.Equal(("raftkv", 3), ((string?)status["cluster"], status["members"]!.AsArray().Count));
        await Until.True(async () => (int?)(await StatusAsync())["failuresTolerated"] == 1, "the leader counts all members");

        // The first member is asked each time: as leader, and as follower.
        foreach (int next in (int[])[1, 2, 2, 3])
        {
            Assert.Equal($"Member {next} at {cluster.AddressOf(next)} leads.", await cluster.SucceedAsync("move-leader", cluster.AddressOf(next)));
            await Until.True(() => cluster.Stores[next - 1].Status.Role == Role.Leader, $"member {next} leads");
        }

        IPEndPoint fourth = new(IPAddress.Loopback, TestServer.FreePort());
        await cluster.FailAsync("--id is missing", "member", "add", $"{fourth}");
        await cluster.FailAsync("is not a valid member address", "member", "add", $"http://{fourth}", "--id=4");
        await cluster.SucceedAsync("member", "add", $"{fourth}", "--id=4", "--learner");
        await cluster.FailAsync("is not a voter", "move-leader", "4");
        await cluster.OpenAsync(4, fourth);
        await cluster.SucceedAsync("member", "promote", "4");
        await cluster.SucceedAsync("status", "--voters=4");
        await cluster.SucceedAsync("member", "demote", "2");
        await cluster.FailAsync("has no member '9'", "member", "remove", "9", "--yes");
        await cluster.FailAsync("Add --yes", "member", "remove", "1");
        Assert.Equal(4, cluster.Stores[2].Members.List().Count);
        await cluster.SucceedAsync("member", "remove", "1", "--yes");

        JsonArray left = JsonNode.Parse(await cluster.SucceedAsync("member", "list", $"--peers={fourth}", "-o", "json"))!["members"]!.AsArray();
        Assert.Contains(left, member => (string?)member!["id"] == "2" && (string?)member["kind"] == "learner");
        Assert.Equal([2, 3, 4], cluster.Stores[2].Members.List().Select(member => member.NodeId.Value));
    }

    [Fact]
    public async Task The_doctor_counts_voters_without_a_zone_and_lists_the_zones_in_JSON()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { Zone = member => member == 1 ? "zone-a" : null }.StartAsync(3);
        await cluster.SucceedAsync("status", "--wait");

        Assert.Contains("Voters by zone: 1 in zone-a, 2 without a zone.", await cluster.SucceedAsync("doctor"), StringComparison.Ordinal);
        JsonArray zones = JsonNode.Parse(await cluster.SucceedAsync("doctor", "-o", "json"))!["zones"]!.AsArray();
        Assert.Equal(["zone-a", null, null], zones.Select(member => (string?)member!["zone"]));
    }

    [Fact]
    public async Task The_tool_shows_zones_and_the_doctor_warns_until_its_advice_has_spread_the_voters()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { Zone = member => $"zone-{"aabc"[member - 1]}" }.StartAsync(3);
        Assert.Matches("voter +3 +zone-b", await cluster.SucceedAsync("member", "list"));
        Assert.Matches(" 3 +zone-b", await cluster.SucceedAsync("status", "--wait"));
        await ReportsAsync("Voters by zone: 2 in zone-a, 1 in zone-b. The cluster does not tolerate the failure of zone zone-a.");

        IPEndPoint fourth = new(IPAddress.Loopback, TestServer.FreePort());
        await cluster.SucceedAsync("member", "add", $"{fourth}", "--id=4", "--learner");
        await cluster.OpenAsync(4, fourth);
        await ReportsAsync("Next step: Run `raftkv member promote 4`, and then `raftkv member demote 2`.");

        await cluster.SucceedAsync("member", "promote", "4");
        await cluster.SucceedAsync("status", "--voters=4");
        await cluster.SucceedAsync("member", "demote", "2");
        Assert.DoesNotContain("(zone)", await ReportsAsync("Voters by zone: 1 in zone-a, 1 in zone-b, 1 in zone-c.\n"), StringComparison.Ordinal);

        async Task<string> ReportsAsync(string text)
        {
            string report = "";
            await Until.True(
                async () => (report = (await cluster.RunAsync("doctor", "--skip-hashes")).Output).Contains(text, StringComparison.Ordinal), text);
            return report;
        }
    }

    [Fact]
    public async Task A_member_without_quorum_serves_its_status_serializable_reads_and_a_snapshot()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(2);
        await cluster.SucceedAsync("put", "kept", "1");
        await cluster.Stores[1].DisposeAsync();
        await Until.True(() => cluster.Stores[0].Leader is null, "no leader is known");

        (int exitCode, string status) = await cluster.RunAsync("status");
        Assert.Equal(1, exitCode);
        Assert.StartsWith("Cluster raftkv has 2 voters, and no leader.", status, StringComparison.Ordinal);
        Assert.Matches($"{cluster.AddressOf(2)} +unreachable", status);
        Assert.Contains("Timed out after 0 s", (await cluster.RunAsync("status", "--wait", "--timeout=0")).Output, StringComparison.Ordinal);
        Assert.Equal("1", await cluster.SucceedAsync("get", "kept", "--serializable"));
        string file = Path.Combine(cluster.Folder, "last.backup");
        await cluster.SucceedAsync("snapshot", "save", file, "--serializable");
        Assert.Contains("revision: 2", await cluster.SucceedAsync("snapshot", "status", file), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_tool_puts_gets_lists_and_deletes_keys_with_arbitrary_bytes()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);
        await KeyCommandSteps.FollowAsync(cluster.RunAsync, cluster.Folder);
        Assert.Equal("@no-file", (await cluster.Stores[0].GetAsync("a/2", null, Cancel))?.ValueText);
    }

    [Fact]
    public async Task A_backup_and_a_listing_that_span_many_messages_arrive_complete()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);
        KeyValueStore store = cluster.Stores[0];
        string value = new('v', 30_000);
        await Task.WhenAll(Enumerable.Range(0, 50).Select(at => store.PutAsync($"k{at:00}", value, null, Cancel).AsTask()));

        Assert.Equal(Enumerable.Range(0, 50).Select(at => $"k{at:00}\t{value}"), (await cluster.SucceedAsync("list", "--values")).Split('\n'));
        string file = Path.Combine(cluster.Folder, "all.backup");
        await cluster.SucceedAsync("snapshot", "save", file);
        JsonNode saved = JsonNode.Parse(await cluster.SucceedAsync("snapshot", "status", file, "-o", "json"))!;
        Assert.Equal(("raftkv", 51, 50), ((string?)saved["format"], (int?)saved["revision"], (int?)saved["totalKey"]));

        await store.Alarms.RaiseAsync(AlarmKind.NoSpace, null, Cancel);
        JsonNode watched = JsonNode.Parse(await cluster.SucceedAsync("top", "--once", "-o", "json"))!["members"]![0]!;
        Assert.Equal(("leader", "The alarm NoSpace is active."), ((string?)watched["role"], (string?)watched["errors"]));
        Assert.Equal("""{"ended":["NoSpace"]}""", await cluster.SucceedAsync("disarm", "-o", "json"));
        Assert.Empty(store.Alarms.Current);
    }

    [Fact]
    public async Task The_tool_reads_the_secret_from_a_file_or_variable_and_explains_connection_errors()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);
        string file = Path.Combine(cluster.Folder, "secret");
        await File.WriteAllTextAsync(file, EmbeddedMembers.Secret + "\n", Cancel);

        await cluster.FailAsync("has another shared secret", "put", "a", "1", "--secret=a typing error");
        await cluster.FailAsync("does not belong to cluster orders", "status", "--cluster-id=orders");
        await cluster.FailAsync("cannot be reached", "status", $"--peers=127.0.0.1:{TestServer.FreePort()}");
        await cluster.FailAsync("is not a valid member address", "status", $"--peers=tcp://{cluster.AddressOf(1)}");
        cluster.Variables.Remove("RAFTKV_SECRET");
        await cluster.FailAsync("give RAFTKV_SECRET", "put", "a", "1");
        Assert.Equal(1, cluster.Stores[0].Status.Revision);

        await cluster.SucceedAsync("status", $"--secret-file={file}");
        cluster.Variables["RaftKv__SharedSecret"] = EmbeddedMembers.Secret;
        await cluster.SucceedAsync("status");
    }

    [Fact]
    public async Task A_cluster_without_a_secret_or_certificates_rejects_all_operators()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { SharedSecret = null }.StartAsync(1);
        await cluster.FailAsync("neither a shared secret nor certificates", "put", "a", "1");
        Assert.Equal(RaftKvError.AccessDenied, WithoutCredentials(cluster).Error);
    }

    [Fact]
    public async Task An_application_can_disable_operator_access()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { ServesOperators = false }.StartAsync(1);
        await cluster.FailAsync("does not accept operator connections on this port", "status");
    }

    [Fact]
    public async Task An_operator_is_accepted_only_with_a_certificate_from_the_root_CA_of_the_cluster()
    {
        using CertificateFolder own = new(), other = new();
        PemCertificateSource Members(int member) => new(own["peer.crt"], own["peer.key"], own["ca.crt"]) { AcceptsUnnamed = true };
        await using EmbeddedMembers cluster = await new EmbeddedMembers { SharedSecret = null, Certificates = Members }.StartAsync(1);
        await cluster.FailAsync("certificate", "status");
        cluster.Variables.Remove("RAFTKV_SECRET");

        string roots = $"--cacert={own["ca.crt"]}";
        await cluster.SucceedAsync("put", "a", "1", roots, $"--cert={own["client.crt"]}", $"--key={own["client.key"]}");
        await cluster.FailAsync("certificate", "put", "a", "2", roots, $"--cert={other["client.crt"]}", $"--key={other["client.key"]}");
        Assert.Equal(RaftKvError.AccessDenied, WithoutCredentials(cluster).Error);
        Assert.Equal(2, cluster.Stores[0].Status.Revision);
    }

    // The tool does not even try that.
    private static RaftKvException WithoutCredentials(EmbeddedMembers cluster) => Assert.Throws<RaftKvException>(
        () => new OperatorAccess { ClusterId = "raftkv" }.Connect(IPEndPoint.Parse(cluster.AddressOf(1)), Until.WaitLimit, Cancel));
}
