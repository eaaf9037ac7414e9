using System.Globalization;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Tests;

/// <summary>What dashboards and alert rules for etcd find at <c>/metrics</c>.</summary>
public sealed partial class MetricsTests : IDisposable
{
    // Of parts that do not exist here: Go, the v2 store, the proxy, files of snapshots, bbolt, and steps that pause the store.
    private static readonly string[] Absent =
    [
        "go_", "promhttp_", "etcd_server_go_version", "etcd_debugging_store_", "etcd_grpc_proxy_", "etcd_snap_", "etcd_debugging_snap_",
        "etcd_debugging_disk_backend_commit_", "etcd_mvcc_db_open_read_transactions", "etcd_debugging_mvcc_index_compaction_",
        "etcd_debugging_mvcc_db_compaction_pause_", "etcd_debugging_mvcc_db_compaction_total_", "etcd_debugging_mvcc_db_compaction_keys_",
        "etcd_server_apply_duration_seconds", "etcd_server_heartbeat_send_failures_total", "etcd_server_snapshot_apply_in_progress_total",
        "process_network_", "process_virtual_memory_max_bytes",
    ];

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact, External]
    public async Task Every_applicable_etcd_metric_is_exported_with_the_same_type_and_labels()
    {
        string etcd = Programs.Require("etcd");
        (Seat own, Seat other) = (new(_folder.Path, "own"), new(_folder.Path, "other"));
        await using ServerRun theirs = ServerRun.Apart([etcd, .. other.Flags(), "--metrics=extensive"], _folder.Path);
        await using ServerRun ours = await ServerRun.Here([.. own.Flags(), "--metrics=extensive"]).ServesAsync();
        await theirs.ServesAsync();
        static async Task<string[]> ShapesAsync(Seat seat)
        {
            await seat.PutAsync("k");
            await seat.GetAsync("/livez");
            string[] lines = (await seat.GetAsync("/metrics")).Body.Split('\n', StringSplitOptions.RemoveEmptyEntries);
            return [.. lines.Where(line => !line.StartsWith("# HELP", StringComparison.Ordinal))
                .Select(line => line[0] == '#' ? line["# TYPE ".Length..] : Value().Replace(line, "")).Distinct()];
        }

        Assert.Empty((await ShapesAsync(other)).Except(await ShapesAsync(own))
            .Where(shape => !Absent.Any(part => shape.StartsWith(part, StringComparison.Ordinal))).ToArray());
    }

    [Fact]
    public async Task Keys_leases_and_operations_are_counted()
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here([.. a.Flags(), "--election-timeout=500"]).ServesAsync();
        await a.PutAsync("a", 9);
        await a.SucceedAsync("kv/txn", """{"success":[{"request_put":{"key":"Yg=="}},{"request_range":{"key":"Yg=="}}]}""");
        await a.SucceedAsync("lease/grant", """{"ID":1,"TTL":1000}""");
        await a.SucceedAsync("lease/keepalive", """{"ID":1}""");
        await a.SucceedAsync("lease/revoke", """{"ID":1}""");
        await a.SucceedAsync("lease/grant", """{"TTL":1}""");
        await ReachesAsync(a, "etcd_debugging_server_lease_expired_total", 1);
        (string, double)[] expected =
        [
            ("etcd_debugging_mvcc_keys_total", 2), ("etcd_mvcc_put_total", 2), ("etcd_mvcc_range_total", 1), ("etcd_mvcc_txn_total", 1),
            ("etcd_debugging_mvcc_total_put_size_in_bytes", 11), ("etcd_debugging_lease_granted_total", 2),
            ("etcd_debugging_lease_ttl_total_sum", 1001), ("etcd_debugging_lease_renewed_total", 1), ("etcd_debugging_lease_revoked_total", 2),
            ("""grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}""", 1),
        ];
        foreach ((string name, double value) in expected)
            Assert.Equal((name, value), (name, await ReadAsync(a, name)));
    }

    [Fact]
    public async Task Watches_are_counted_and_reported_as_slow_while_their_client_does_not_read()
    {
        Seat a = new(_folder.Path, "a");
        await using ServerRun run = await ServerRun.Here(a.Flags()).ServesAsync();
        using (GrpcChannel channel = GrpcChannel.ForAddress(a.ClientUrl))
        {
            using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = new Wire.Watch.WatchClient(channel).Watch();
            for (int i = 0; i < 3; i++)
                await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("k") } });
            await ReachesAsync(a, "etcd_debugging_mvcc_watcher_total", 3);
            Assert.Equal(1, await ReadAsync(a, "etcd_debugging_mvcc_watch_stream_total"));
            for (int i = 0; i < 5; i++)
                await a.PutAsync("k", 500_000);
            await ReachesAsync(a, "etcd_debugging_mvcc_slow_watcher_total", 3);

            for (int events = 0; events < 15; events += stream.ResponseStream.Current.Events.Count)
                await stream.ResponseStream.MoveNext();
            await ReachesAsync(a, "etcd_debugging_mvcc_slow_watcher_total", 0);
            Assert.Equal(15, await ReadAsync(a, "etcd_debugging_mvcc_events_total"));
        }
        await ReachesAsync(a, "etcd_debugging_mvcc_watch_stream_total", 0);
    }

    [Long]
    [Fact]
    public async Task The_peer_metrics_show_a_member_as_active_until_it_disconnects()
    {
        Seat[] both = [new(_folder.Path, "a"), new(_folder.Path, "b")];
        await using ServerRun first = ServerRun.Here(both[0].Flags(both));
        await using ServerRun second = await ServerRun.Here(both[1].Flags(both)).ServesAsync();
        string labels = $$"""{Local="{{await both[0].IdAsync():x}}",Remote="{{await both[1].IdAsync():x}}"}""";
        await ReachesAsync(both[0], "etcd_network_active_peers" + labels, 1);
        await second.DisposeAsync();
        await ReachesAsync(both[0], "etcd_network_active_peers" + labels, 0);
        Assert.NotEqual(0, await ReadAsync(both[0], "etcd_network_disconnected_peers_total" + labels));
    }

    private static Task ReachesAsync(Seat seat, string name, double value) =>
        Until.True(async () => await ReadAsync(seat, name) == value, $"{name} is {value}");

    private static async Task<double> ReadAsync(Seat seat, string name) => double.Parse(
        (await seat.GetAsync("/metrics")).Body.Split('\n').Single(line => line.StartsWith(name + " ", StringComparison.Ordinal)).Split(' ')[^1],
        CultureInfo.InvariantCulture);

    // Of a label or of the line.
    [GeneratedRegex("""="[^"]*"| \S+$""")]
    private static partial Regex Value();
}
