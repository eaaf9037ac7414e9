using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Coordination;

namespace RaftKv.WebConsole.Tests;

/// <summary>What operators see and do.</summary>
public sealed class OperatorTests
{
    private static readonly LockOptions LongLease = new() { TimeToLive = TimeSpan.FromHours(1) };

    [Fact]
    public async Task The_status_lists_the_members_the_leader_and_events()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        JsonNode status = await host.GetAsync("api/status");
        await Until.True(
            async () => (status = await host.GetAsync("api/status"))["events"]!.AsArray().Count > 0, "the election is among the events");

        JsonNode member = Assert.Single(status["members"]!.AsArray())!;
        Assert.Equal((1, "Leader", true), ((int)member["id"]!, (string?)member["role"], (bool)member["isActive"]!));
        Assert.True((long)member["storeBytes"]! > 0);
        Assert.Contains("Member 1 leads", (string?)status["events"]![0]!["text"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_disk_usage_of_a_member_includes_its_data_and_log_directories()
    {
        using TemporaryFolder folder = new();
        await using ConsoleHost host = await ConsoleHost.StartAsync(settings: new()
        {
            ["RaftKv:DataDirectory"] = Path.Combine(folder.Path, "data"),
            ["RaftKv:LogDirectory"] = Path.Combine(folder.Path, "log"),
            ["RaftKv:LogSegmentBytes"] = $"{8 << 20}",
        });

        await Until.True(
            async () => (long?)(await host.GetAsync("api/status"))["members"]![0]!["directoryBytes"] is >= 8 << 20 and var shown
                && shown == new DirectoryInfo(folder.Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length),
            "the console shows what the files take");
    }

    [Long]
    [Fact]
    public async Task The_charts_sample_rate_latency_and_size_without_writing_to_the_store()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(settings: new() { ["RaftKv:ClusterId"] = "charted" });

        await Until.True(
            async () =>
            {
                await host.Store.PutAsync("k", "v");
                return (await host.GetAsync("api/status"))["samples"]!.AsArray().Any(sample => (double)sample!["rate"]! > 0
                    && (double?)sample["writeMilliseconds"] > 0 && (double?)sample["flushMilliseconds"] > 0 && (long)sample["storeBytes"]! > 0);
            },
            "a sample has all figures");

        Assert.Empty(await host.Store.Records.ListAsync("console/"));
        // On a busy machine, the disk really is slow.
        Assert.Empty((await host.GetAsync("api/status"))["findings"]!.AsArray().Where(finding => (string?)finding!["check"] != "flush"));
    }

    [Fact]
    public async Task Locks_show_who_holds_them_and_who_waits()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await using LockHandle held = await host.Store.Locks.AcquireAsync("jobs/report", LongLease);
        Task<LockHandle> waiting = host.Store.Locks.AcquireAsync("jobs/report", LongLease).AsTask();
        await Until.True(async () => await host.Store.CountAsync(KeyRange.Prefix("jobs/report/")) == 2, "both have their keys");
        await using LockHandle hidden = await host.Store.Locks.AcquireAsync("data-protection/ring", LongLease);

        JsonNode listed = Assert.Single((await host.GetAsync("api/locks"))["locks"]!.AsArray())!;

        Assert.Equal((1, 2), ((int)listed["holderCount"]!, (int)listed["contenderCount"]!));
        Assert.Equal(held.FencingToken, (long)listed["contenders"]![0]!["fencingToken"]!);
        await held.DisposeAsync();
        await (await waiting).DisposeAsync();
    }

    [Fact]
    public async Task A_downloaded_backup_can_be_restored()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        await host.Store.PutAsync("kept", "yes");
        using HttpRequestMessage request = new(HttpMethod.Post, "api/backup");
        request.Headers.Add("Origin", host.Address.GetLeftPart(UriPartial.Authority));

        using HttpResponseMessage response = await host.Client.SendAsync(request, TestContext.Current.CancellationToken);

        Assert.Equal("attachment", response.Content.Headers.ContentDisposition?.DispositionType);
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(folder.Path, "restored"), RequestTimeout = Until.WaitLimit };
        StoreRecovery.Restore(options, await response.Content.ReadAsStreamAsync(TestContext.Current.CancellationToken));
        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options, TestContext.Current.CancellationToken);
        Assert.Equal("yes", (await restored.GetAsync("kept"))?.ValueText);
    }

    [Fact]
    public async Task History_is_compacted_up_to_a_revision()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        long revision = (await host.Store.PutAsync("a", "1")).Revision;

        (HttpStatusCode first, _) = await host.PostAsync("api/compact", new { revision });
        (HttpStatusCode again, _) = await host.PostAsync("api/compact", new { revision = revision - 1 });

        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.OK), (first, again));
        Assert.Equal(revision, host.Store.Status.CompactedRevision);
    }
}
