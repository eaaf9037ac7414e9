using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftKv.Etcd.Tests;

/// <summary>Servers that save backups to a folder, and what the tool and the flags make of it.</summary>
[Long]
public sealed class BackupTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<ServerRun> _runs = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Backups => Path.Combine(_folder.Path, "backups");

    private string[] Saving => [$"--backup-folder={Backups}", "--backup-interval=100ms"];

    [Fact, Slow]
    public Task The_backups_page_commands_print_the_documented_output() => MigrationPageTests.FollowAsync("backups.md", 8, "etcdctl", "bash");

    [Fact]
    public async Task Servers_that_stop_together_complete_a_put_in_flight_and_save_it()
    {
        Seat[] seats = Seats("stopping");
        ServerRun[] runs = await Task.WhenAll(seats.Select(seat => Keep(ServerRun.Here([.. seat.Flags(seats), .. Saving])).ServesAsync()));
        await Until.True(() => Saved() > 0, "the first backup is saved");
        byte[] put = """{"key":"aw==","value":"dg=="}"""u8.ToArray();
        using TcpClient client = new("127.0.0.1", seats[0].ClientPort);
        using StreamReader response = new(client.GetStream());
        client.Client.Send(Encoding.ASCII.GetBytes(
            $"POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: {put.Length}\r\n\r\n"));
        Assert.Equal(("HTTP/1.1 100 Continue", ""), (await response.ReadLineAsync(Cancel), await response.ReadLineAsync(Cancel)));

        Task stopping = Task.WhenAll(runs.Select(run => run.DisposeAsync().AsTask()));
        foreach (Seat seat in seats[1..])
            await Until.True(async () => await Record.ExceptionAsync(() => seat.GetAsync("/livez")) is not null, "the others have drained");
        client.Client.Send(put);

        Assert.Equal("HTTP/1.1 200 OK", await response.ReadLineAsync(Cancel));
        await stopping;
        Assert.Equal(2, Saved());
    }

    [Fact, Slow]
    public async Task A_restore_after_losing_all_disks_recovers_the_revision_before_a_deletion()
    {
        Seat[] seats = Seats("old");
        ServerRun Start(Seat seat) => Keep(ServerRun.Apart(
            [.. ServerRun.Own, .. seat.Flags(seats), .. Saving, "--backup-full-interval=100ms", "--backup-keep=1000"], _folder.Path));
        ServerRun[] runs = await Task.WhenAll(seats.Select(seat => Start(seat).ServesAsync()));
        await Until.True(() => Saved() > 0, "the first backup is saved");
        using CancellationTokenSource stop = new();
        Task load = LoadAsync(seats, stop.Token);
        for (int kill = 0; kill < 2; kill++)
        {
            int leader = await LeaderAsync(seats);
            string[] left = Directory.GetFiles(Backups, "*.full.partial");
            await Until.True(() => Directory.GetFiles(Backups, "*.full.partial").Except(left).Any(), "a full backup is being written");
            await runs[leader].DisposeAsync();
            runs[leader] = await Start(seats[leader]).ServesAsync();
        }
        long before = Revision(await QueryAsync(seats[0], "kv/deleterange", Prefix("orders/"))) - 1;
        JsonNode content = await QueryAsync(seats[0], "kv/range", $$"""{"key":"AA==","range_end":"AA==","revision":{{before}}}""");
        await Until.True(() => Saved() > before + 1, "the deletion is saved, and writes after it");
        await stop.CancelAsync();
        await load;
        foreach ((ServerRun run, Seat seat) in runs.Zip(seats))
        {
            await run.DisposeAsync();
            Directory.Delete(seat.DataDirectory, recursive: true);
        }

        await Tool.SucceedAsync(
            "snapshot", "restore", Backups, $"--revision={before}", $"--data-dir={_folder.Path}", $"--initial-cluster={Seat.Cluster(seats)}");

        await Task.WhenAll(seats.Select(seat => Keep(ServerRun.Here(seat.Flags(seats))).ServesAsync()));
        Assert.Contains(Seat.Base64("orders/")[..8], content.ToJsonString(), StringComparison.Ordinal);
        foreach (Seat seat in seats)
            Assert.Equal(content["kvs"]!.ToJsonString(), (await QueryAsync(seat, "kv/range", Prefix("o")))["kvs"]!.ToJsonString());
        Assert.Empty(BackupReport.Examine(new RestoreOptions { Folder = Backups }).Defects);
    }

    [Fact]
    public async Task Empty_servers_restore_keys_and_users_from_a_folder_but_use_their_own_membership()
    {
        await SaveOneKeyAndOneUserAsync();
        Seat[] seats = Seats("new");

        await Task.WhenAll(seats.Select(seat => Keep(ServerRun.Here([.. seat.Flags(seats), $"--restore-folder={Backups}"])).ServesAsync()));

        JsonNode found = await QueryAsync(seats[2], "kv/range", Prefix("key"));
        Assert.Equal(("1", 2 + StoreRecovery.RevisionBump), ((string?)found["count"], Revision(found)));
        Assert.Equal("clerk", (string?)(await QueryAsync(seats[1], "auth/user/list", "{}"))["users"]![0]);
        JsonArray members = (await QueryAsync(seats[0], "cluster/member/list", """{"linearizable":true}"""))["members"]!.AsArray();
        Assert.Equal(seats.Select(seat => seat.PeerUrl).Order(), members.Select(member => (string?)member!["peerURLs"]![0]).Order());
    }

    [Fact]
    public async Task An_embedded_restore_creates_an_application_directory_and_reports_invalid_input()
    {
        await SaveOneKeyAndOneUserAsync();
        string data = Path.Combine(_folder.Path, "application");
        string[] restore = ["snapshot", "restore", Backups, "--embedded", $"--data-dir={data}"];

        Assert.Contains("members at once", await RefusalAsync([.. restore, "--members=1=a:1,2=b:1", "--node-id=1"]), StringComparison.Ordinal);
        Assert.Contains("has no state of 2001-", await RefusalAsync([.. restore, "--time=2001-01-01T00:00:00Z"]), StringComparison.Ordinal);
        long revision = (long)JsonNode.Parse(await Tool.SucceedAsync([.. restore, "-o", "json"]))!["revision"]!;
        Assert.InRange(revision, 2 + StoreRecovery.RevisionBump, 2 * StoreRecovery.RevisionBump);
        Assert.Contains("already", await RefusalAsync(restore), StringComparison.Ordinal);
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = data }))
            Assert.NotNull(await store.GetAsync("key"));
        string full = Directory.GetFiles(Backups, "*.full")[0];
        Assert.Contains("specify its folder", await RefusalAsync("snapshot", "status", full), StringComparison.Ordinal);
        Assert.Contains("specify its folder", await RefusalAsync("snapshot", "restore", full, $"--data-dir={data}-2"), StringComparison.Ordinal);
        await File.WriteAllBytesAsync(full, (await File.ReadAllBytesAsync(full))[..100]);
        Assert.Contains($"{Path.GetFileName(full)}: it is cut off", await RefusalAsync("snapshot", "status", Backups), StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_runs.Select(run => run.DisposeAsync().AsTask()));
        _folder.Dispose();
    }

    private static long Revision(JsonNode response) => long.Parse((string)response["header"]!["revision"]!, null);

    private static string Prefix(string prefix) =>
        $$"""{"key":"{{Seat.Base64(prefix)}}","range_end":"{{Seat.Base64(prefix[..^1] + (char)(prefix[^1] + 1))}}"}""";

    private static async Task<string> RefusalAsync(params string[] arguments)
    {
        (int exitCode, string output) = await Tool.RunAsync(arguments);
        Assert.NotEqual(0, exitCode);
        return output;
    }

    private static async Task<JsonNode> QueryAsync(Seat seat, string path, string body)
    {
        JsonNode response = null!;
        await Until.True(async () => (response = await seat.CallAsync(path, body))["code"] is null, $"{path} is answered");
        return response;
    }

    private static async Task<int> LeaderAsync(Seat[] seats)
    {
        int at = 0;
        await Until.True(
            async () => await seats[++at % 3].SucceedAsync("maintenance/status") is var status
                && (string?)status["leader"] == (string?)status["header"]!["member_id"],
            "one leads");
        return at % 3;
    }

    private static async Task LoadAsync(Seat[] seats, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        for (int put = 0; !stop.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None); put++)
        {
            try
            {
                await seats[put % 3].PutAsync($"{(put % 2 == 0 ? "orders" : "other")}/{put % 500}", 4000);
            }
            catch (HttpRequestException)
            {
                // That one was killed.
            }
        }
    }

    private Seat[] Seats(string name) => [.. Enumerable.Range(0, 3).Select(at => new Seat(_folder.Path, $"{name}{at}"))];

    private ServerRun Keep(ServerRun run)
    {
        _runs.Add(run);
        return run;
    }

    private long Saved()
    {
        try
        {
            return RestorePoint.Find(new RestoreOptions { Folder = Backups }).Revision;
        }
        catch (RaftKvException)
        {
            // The first full backup is not whole yet.
            return 0;
        }
    }

    private async Task SaveOneKeyAndOneUserAsync()
    {
        Seat seat = new(_folder.Path, "lost");
        await using ServerRun run = await ServerRun.Here([.. seat.Flags(), .. Saving, "--bcrypt-cost=4"]).ServesAsync();
        await seat.SucceedAsync("auth/user/add", """{"name":"clerk","password":"secret"}""");
        await seat.PutAsync("key");
        await Until.True(() => Saved() == 2, "all is saved");
    }
}
