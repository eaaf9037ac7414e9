using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests.Deployment;

/// <summary>The alert rules and the dashboard ask Prometheus for what the server tells it.</summary>
public sealed partial class MonitoringTests
{
    [Fact, External]
    public async Task Each_failure_raises_its_alert_and_a_healthy_cluster_raises_none()
    {
        (int exitCode, string output) = await Programs.RunAsync("promtool", "", "test", "rules", Chart.PathOf("alerts.test.yaml"));

        Assert.True(exitCode == 0, output);
    }

    [Fact, External]
    public async Task Every_dashboard_query_is_valid_for_Prometheus()
    {
        using TemporaryFolder folder = new();
        JsonArray panels = JsonNode.Parse(await File.ReadAllTextAsync(Chart.PathOf("monitoring/dashboard.json")))!["panels"]!.AsArray();
        IEnumerable<string> rules = panels.SelectMany(panel => panel!["targets"]!.AsArray())
            .Select(target => target!["expr"]!.ToJsonString().Replace("$__rate_interval", "5m", StringComparison.Ordinal))
            .Select((query, at) => $$"""{"record": "query{{at}}", "expr": {{query}}}""");
        string path = Path.Combine(folder.Path, "rules.yaml");
        await File.WriteAllTextAsync(path, $$"""{"groups": [{"name": "dashboard", "rules": [{{string.Join(", ", rules)}}]}]}""");

        (int exitCode, string output) = await Programs.RunAsync("promtool", "", "check", "rules", path);

        Assert.True(exitCode == 0, output);
        Assert.Contains($"{panels.Count} rules found", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("monitoring/alerts.yaml")]
    [InlineData("monitoring/dashboard.json")]
    public async Task The_server_exports_every_metric_that_the_monitoring_files_use(string file)
    {
        using TemporaryFolder backups = new();
        await using TestServer server = await TestServer.StartAsync($"--backup-folder={backups.Path}");
        using HttpClient http = new();
        using StringContent put = new("""{"key":"YQ=="}""");
        (await http.PostAsync(new Uri($"{server.Url}/v3/kv/put"), put)).EnsureSuccessStatusCode();
        string metrics = await http.GetStringAsync(new Uri($"{server.Url}/metrics"));
        HashSet<string> served = [.. metrics.Split('\n').Select(line => line.Split(' ', '{')[0])];
        // As in etcd, this gauge has no series before the first alarm.
        if (metrics.Contains("# TYPE etcd_debugging_server_alarms gauge", StringComparison.Ordinal))
            served.Add("etcd_debugging_server_alarms");
        string[] named = [.. Metric().Matches(await File.ReadAllTextAsync(Chart.PathOf(file))).Select(match => match.Value)];

        Assert.NotEmpty(named);
        Assert.Empty(named.Where(name => !served.Contains(name) && (OperatingSystem.IsLinux() || !name.EndsWith("_fds", StringComparison.Ordinal))));
    }

    [GeneratedRegex(@"\b(etcd|raftkv|process|grpc_server)_\w+")]
    private static partial Regex Metric();
}
