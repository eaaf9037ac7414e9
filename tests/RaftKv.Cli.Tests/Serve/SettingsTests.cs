using System.Text.Json.Nodes;
using RaftKv.Etcd;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Serve;

/// <summary>Flags, variables and files as deployments write them.</summary>
public sealed class SettingsTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("ETCD_DISCOVERY_TOKEN")]
    [InlineData("ETCD_DISCOVERY_ENDPOINTS")]
    [InlineData("ETCD_DISCOVERY")]
    [InlineData("ETCD_DISCOVERY_SRV")]
    public async Task A_discovery_variable_fails_startup_instead_of_bootstrapping_a_single_member_cluster(string variable)
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = ServerRun.Here(a.Places, new() { [variable] = "127.0.0.1:1" });
        Assert.Equal(1, await run.SettleAsync());
        Assert.Contains("is not supported by this server; list the members in --initial-cluster", run.Log, StringComparison.Ordinal);
        Assert.False(Directory.Exists(a.DataDirectory));
    }

    [Theory]
    [InlineData("discovery-config:\n  token: t", "--discovery-token is not supported")]
    [InlineData("discovery-config:\n  client:\n    endpoints: ['127.0.0.1:1']", "--discovery-endpoints is not supported")]
    [InlineData("Initial-Cluster: b=http://127.0.0.1:1", "couldn't find local name")]
    [InlineData("shared: &all\n  initial-cluster: b=http://127.0.0.1:1\n<<: *all", "couldn't find local name")]
    [InlineData("initial-cluster: ''", "couldn't find local name")]
    [InlineData("initial_cluster: b=http://127.0.0.1:1", "initial_cluster would be ignored")]
    [InlineData("discoveryToken: t", "discoverytoken would be ignored")]
    [InlineData("initial-cluster:\n  b: http://127.0.0.1:1", "initial-cluster takes a value")]
    [InlineData("---\ninitial-cluster: b=http://127.0.0.1:1", "first document is used")]
    [InlineData("initial-cluster: a=http://127.0.0.1:1,b=http://127.0.0.1:1", "duplicate url")]
    public async Task A_cluster_setting_in_a_configuration_file_is_never_silently_ignored(string lines, string output)
    {
        await using ServerRun run = ServerRun.Here([$"--config-file={await FileAsync(new Seat(_folder.Path, "a"), lines)}"]);
        Assert.Equal(1, await run.SettleAsync());
        Assert.Contains(output, run.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_joins_without_advertising_its_address_again()
    {
        (Seat a, Seat b) = (new(_folder.Path, "a"), new(_folder.Path, "b"));
        await using ServerRun first = await ServerRun.Here(a.Flags()).ServesAsync();
        await a.SucceedAsync("cluster/member/add", $$"""{"peerURLs":["{{b.PeerUrl}}"],"isLearner":true}""");
        await using ServerRun second =
            await ServerRun.Here([.. b.Places, $"--initial-cluster={Seat.Cluster(a, b)}", "--initial-cluster-state=existing"]).ServesAsync();
        Assert.Contains("\"name\":\"b\"", (await b.SucceedAsync("cluster/member/list")).ToJsonString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--initial-cluster=x=http://127.0.0.1:1,y=http://127.0.0.1:2")]
    [InlineData("--initial-cluster=nonsense")]
    [InlineData("--name=other")]
    [InlineData("--discovery=http://127.0.0.1:1/spent")]
    public async Task Bootstrap_flags_apply_only_at_the_first_start(string stale)
    {
        Seat a = new(_folder.Path, "a");
        JsonNode before;
        await using (await ServerRun.Here(a.Flags()).ServesAsync())
            before = (await a.PutAsync("k"))["header"]!;
        await using ServerRun again = await ServerRun.Here([.. a.Flags(), stale]).ServesAsync();
        JsonNode after = (await a.PutAsync("k"))["header"]!;
        Assert.Equal($"{before["cluster_id"]} {before["member_id"]} 3", $"{after["cluster_id"]} {after["member_id"]} {after["revision"]}");
    }

    [Long]
    [Fact]
    public async Task Initial_members_keep_their_IDs_if_their_flags_change_before_they_first_connect()
    {
        Seat[] both = [new(_folder.Path, "a"), new(_folder.Path, "b")];
        foreach (Seat seat in both)
        {
            await using ServerRun alone = ServerRun.Here(seat.Flags(both));
            await alone.ReportsAsync("now serving peer/client/metrics");
        }
        await using ServerRun a = ServerRun.Here(both[0].Places);
        await using ServerRun b = await ServerRun.Here(both[1].Places).ServesAsync();
        ulong cluster = EtcdIds.Cluster(both.Select(seat => EtcdIds.Member([seat.PeerUrl], "etcd-cluster")));
        Assert.Equal($"{cluster}", (string)(await both[1].PutAsync("k"))["header"]!["cluster_id"]!);
    }

    [Fact]
    public async Task A_configuration_file_may_have_duplicate_keys_nulls_and_floating_point_numbers()
    {
        Seat a = new(_folder.Path, "a");
        const string Lines = "quota-backend-bytes: 1\nquota-backend-bytes: 8.589934592e+09\nstrict-reconfig-check: yes\nenable-console: off\n"
            + "wal-dir: null\ncert-file: ~\nclient-transport-security:\nauto-compaction-retention: ''\ngrpc-keepalive-interval: 7.2e+12";
        await using ServerRun run = await ServerRun.Here([$"--config-file={await FileAsync(a, Lines)}"]).ServesAsync();
        Assert.Equal("8589934592", (string)(await a.SucceedAsync("maintenance/status"))["dbSizeQuota"]!);
        Assert.DoesNotContain("no effect", run.Log, StringComparison.Ordinal);
    }

    [Long, Slow]
    [Fact]
    public async Task A_null_data_directory_means_the_default_unless_a_directory_named_null_has_data()
    {
        Seat a = new(_folder.Path, "a");
        string[] byFile = [.. ServerRun.Own, $"--config-file={await FileAsync(a, "data-dir: null")}"];
        await using (await ServerRun.Apart(byFile, _folder.Path).ServesAsync())
            await a.PutAsync("k");
        Assert.Equal(["a.etcd"], Directory.GetDirectories(_folder.Path).Select(Path.GetFileName));
        await using (await ServerRun.Apart([.. ServerRun.Own, .. a.Places, "--data-dir="], _folder.Path).ServesAsync())
            Assert.Equal("3", (string)(await a.PutAsync("k"))["header"]!["revision"]!);

        Directory.Move(Path.Combine(_folder.Path, "a.etcd"), Path.Combine(_folder.Path, "null"));
        await using (await ServerRun.Apart(byFile, _folder.Path).ServesAsync())
            Assert.Equal("4", (string)(await a.PutAsync("k"))["header"]!["revision"]!);
    }

    [Fact]
    public async Task The_number_of_learners_is_limited_by_the_flag()
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here([.. a.Flags(), "--max-learners=2"]).ServesAsync();
        string Learner() => $$"""{"peerURLs":["http://127.0.0.1:{{TestServer.FreePort()}}"],"isLearner":true}""";
        await a.SucceedAsync("cluster/member/add", Learner());
        await a.SucceedAsync("cluster/member/add", Learner());
        Assert.Equal("etcdserver: too many learner members in cluster", (string)(await a.CallAsync("cluster/member/add", Learner()))["message"]!);
    }

    [Fact]
    public async Task Startup_logs_the_settings_without_effect_once_with_their_reasons()
    {
        Seat a = new(_folder.Path, "a");
        string[] flags = [.. a.Flags(), "--snapshot-count=10", "--max-wals=1", "--feature-gates=PriorityRequest=true", "--discovery-password=hush"];
        await using ServerRun run = await ServerRun.Here(flags, new() { ["ETCD_INITIAL_CLUSTR"] = "x" }).ServesAsync();
        string line = Assert.Single(run.Log.Split('\n'), line => line.Contains("no effect", StringComparison.Ordinal));
        Assert.Contains("--snapshot-count, --max-wals: checkpoints", line, StringComparison.Ordinal);
        Assert.Contains("ETCD_INITIAL_CLUSTR: unrecognized environment variable", line, StringComparison.Ordinal);
        Assert.DoesNotContain("hush", run.Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("client-transport-security:\n  allowed-cns: [a]", "client-transport-security has the unrecognized key allowed-cns")]
    [InlineData("peer-transport-security:\n  tls-min-version: TLS1.3", "peer-transport-security has the unrecognized key tls-min-version")]
    [InlineData("client_transport_security:\n  client-cert-auth: true", "write client-transport-security, or remove it")]
    [InlineData("client-transport-security:\n  allowed-cn: ['']", "has an entry that is empty or contains a comma")]
    [InlineData("client-cert-atuh: true", "write client-cert-auth, or remove it")]
    [InlineData("---\nclient-transport-security:\n  client-cert-auth: true", "looks like a security setting")]
    [InlineData("client-transport-security:\n  allowed-cn: [a]\nclient-transport-security:\n  auto-tls: true", "appears twice")]
    [InlineData("backup-foldr: backups", "write backup-folder, or remove it")]
    [InlineData("restore-folder: backups\nrestore-revison: 3", "write restore-revision, or remove it")]
    [InlineData("backup-folder: backups\nbackup-interval: 30", "a number in a configuration file means nanoseconds")]
    public async Task A_security_or_backup_setting_is_never_skipped_or_misread(string lines, string output)
    {
        await using ServerRun run = ServerRun.Here([$"--config-file={await FileAsync(new Seat(_folder.Path, "a"), lines)}"]);
        Assert.Equal(1, await run.SettleAsync());
        Assert.Contains(output, run.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_security_sections_of_etcds_sample_file_load_and_restrictions_without_TLS_are_reported()
    {
        const string Lines = "client-transport-security:\n  ca-file:\n  client-cert-auth: true\n  allowed-cn: []\n"
            + "peer-transport-security:\n  ca-file: ''\n  peer-client-cert-auth: false\n  allowed-cn:\n  allowed-hostname:";
        await using ServerRun run = await ServerRun.Here([$"--config-file={await FileAsync(new Seat(_folder.Path, "a"), Lines)}"]).ServesAsync();
        Assert.Matches("--client-cert-auth: http://[^ ]+ has no TLS", run.Log);
    }

    [Fact]
    public async Task A_misspelled_security_variable_stops_the_start()
    {
        await using ServerRun run = ServerRun.Here(new Seat(_folder.Path, "a").Flags(), new() { ["ETCD_CLIENT_CERT_AUHT"] = "true" });
        Assert.Equal(1, await run.SettleAsync());
        Assert.Contains("write ETCD_CLIENT_CERT_AUTH", run.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_flag_without_its_value_does_not_swallow_the_next_flag()
    {
        await using ServerRun run = ServerRun.Here([.. new Seat(_folder.Path, "a").Flags(), "--client-crl-file", "--client-cert-auth"]);
        Assert.Equal(2, await run.SettleAsync());
        Assert.StartsWith("flag needs an argument: -client-crl-file", run.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_clients_with_an_allowed_common_name_are_served()
    {
        using CertificateFolder files = new();
        Seat a = new(_folder.Path, "a");
        string url = $"https://127.0.0.1:{a.ClientPort}";
        string lines = $"listen-client-urls: {url}\nclient-transport-security:\n  cert-file: {files["server.crt"]}\n"
            + $"  key-file: {files["server.key"]}\n  trusted-ca-file: {files["ca.crt"]}\n  allowed-cn: [other, client]";
        await using ServerRun run = await ServerRun.Here([$"--config-file={await FileAsync(a, lines)}"]).ServesAsync();
        Task<(int ExitCode, string Output)> PutAsync(string name) => Tool.RunAsync(
            "put", name, "v", $"--endpoints={url}", $"--cacert={files["ca.crt"]}", $"--cert={files[$"{name}.crt"]}", $"--key={files[$"{name}.key"]}");

        Assert.Equal(0, (await PutAsync("client")).ExitCode);
        Assert.Equal(1, (await PutAsync("peer")).ExitCode);
        await run.ReportsAsync("not other or client");
    }

    [Long]
    [Fact]
    public async Task Two_members_added_before_either_starts_join_with_the_flags_that_etcdctl_prints()
    {
        (Seat a, Seat b, Seat c) = (new(_folder.Path, "a"), new(_folder.Path, "b"), new(_folder.Path, "c"));
        await using ServerRun first = await ServerRun.Here(a.Flags()).ServesAsync();
        foreach (Seat added in (Seat[])[b, c])
            await a.SucceedAsync("cluster/member/add", $$"""{"peerURLs":["{{added.PeerUrl}}"]}""");

        await using ServerRun third = await ServerRun.Here(
            [.. c.Places, $"--initial-cluster=={b.PeerUrl},{Seat.Cluster(a, c)}", "--initial-cluster-state=existing"]).ServesAsync();
        await using ServerRun second =
            await ServerRun.Here([.. b.Places, $"--initial-cluster={Seat.Cluster(a, b)}", "--initial-cluster-state=existing"]).ServesAsync();

        Assert.Equal(3, (await c.SucceedAsync("cluster/member/list"))["members"]!.AsArray().Count);
    }

    private async Task<string> FileAsync(Seat seat, string lines)
    {
        string path = Path.Combine(_folder.Path, "etcd.yml");
        await File.WriteAllLinesAsync(path, [.. seat.Flags()[..^1].Select(flag => string.Join(": ", flag[2..].Split('=', 2))), lines]);
        return path;
    }
}
