using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>What the health checks say to whom.</summary>
public sealed class HealthTests
{
    [Fact]
    public async Task A_leader_passes_the_liveness_readiness_and_quorum_checks()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, static builder => builder.Services.AddHealthChecks().AddRaftKv());
        await host.Store.PutAsync("k", "v");
        await Until.True(() => host.Store.Status.IsReady, "the member has published that it is ready");

        HealthReport report = await CheckAsync(host);

        Assert.Equal(["raftkv-live", "raftkv-quorum", "raftkv-ready"], report.Entries.Keys.Order());
        Assert.All(report.Entries.Values, entry => Assert.Equal(HealthStatus.Healthy, entry.Status));
        Assert.Equal(["live", "quorum", "ready"], report.Entries.Values.SelectMany(entry => entry.Tags).Order());
    }

    [Long]
    [Fact]
    public async Task Failing_backups_degrade_the_backup_check_until_one_succeeds()
    {
        using TemporaryFolder folder = new();
        string backups = Path.Combine(folder.Path, "backups");
        await File.WriteAllTextAsync(backups, "a file in the folder's place");
        // A new store would be refused, because the folder cannot be read.
        await using (TestHost first = await TestHost.StartAsync(folder, static _ => { }))
            await first.Store.ReadBarrierAsync();
        await using TestHost host = await TestHost.StartAsync(folder, builder =>
        {
            (builder.Configuration["RaftKv:Backup:Folder"], builder.Configuration["RaftKv:Backup:Interval"]) = (backups, "00:00:00.05");
            builder.Services.AddHealthChecks().AddRaftKv();
        });
        await host.Store.PutAsync("k", "v");

        await Until.True(() => host.Store.BackupStatus!.Failure is not null, "saving fails");
        HealthReport report = await CheckAsync(host);
        File.Delete(backups);
        await Until.True(() => host.Store.BackupStatus is { Revision: 2, Failure: null }, "it is saved");

        Assert.Equal(HealthStatus.Degraded, report.Entries["raftkv-backup"].Status);
        Assert.Contains(backups, report.Entries["raftkv-backup"].Description, StringComparison.Ordinal);
        Assert.Contains("of revision 2", (await CheckAsync(host)).Entries["raftkv-backup"].Description, StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public async Task An_oversized_history_degrades_readiness_until_it_is_compacted()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, static builder =>
        {
            builder.Configuration["RaftKv:HistoryBytesMax"] = "0";
            builder.Services.AddHealthChecks().AddRaftKv();
        });
        for (int i = 0; i < 70; i++)
            await host.Store.PutAsync("k"u8.ToArray(), Incompressible.Bytes(1024 * 1024));
        HealthReportEntry ready = default;

        await Until.True(async () => (ready = (await CheckAsync(host)).Entries["raftkv-ready"]).Status != HealthStatus.Healthy, "the check tells");

        Assert.Equal(HealthStatus.Degraded, ready.Status);
        Assert.Contains(nameof(RaftKvOptions.HistoryBytesMax), ready.Description, StringComparison.Ordinal);
        await host.Store.CompactAsync(host.Store.Status.Revision);
        await Until.True(async () => (await CheckAsync(host)).Status == HealthStatus.Healthy, "it is healthy again");
    }

    [Fact]
    public async Task A_member_without_quorum_is_live_but_not_ready()
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] ports = [.. FreePorts.Pick(2)];
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:NodeId"] = "1", ["RaftKv:Members"] = $"1={ports[0]},2={ports[1]}", ["RaftKv:RequestTimeout"] = "00:00:00.2",
        };
        await using TestHost host = TestHost.Build(folder, settings, builder =>
        {
            builder.AddRaftKv();
            builder.Services.AddHealthChecks().AddRaftKv();
        });
        await host.Host.StartAsync(TestContext.Current.CancellationToken);
        await Until.True(() => host.Store.Status.Fault is null, "the store is open");

        HealthReport report = await CheckAsync(host);

        Assert.Equal(HealthStatus.Healthy, report.Entries["raftkv-live"].Status);
        Assert.Equal((HealthStatus.Unhealthy, "The member has no leader."),
            (report.Entries["raftkv-ready"].Status, report.Entries["raftkv-ready"].Description));
        Assert.Equal(HealthStatus.Degraded, report.Entries["raftkv-quorum"].Status);
    }

    [Long]
    [Fact]
    public async Task A_wiped_member_is_ready_only_after_it_has_all_data_and_is_a_voter_again()
    {
        string members = string.Join(',', FreePorts.Pick(3).Select((address, at) => $"{at + 1}={address}"));
        List<TemporaryFolder> folders = [];
        TestHost[] hosts = [await StartAsync(1), await StartAsync(2), await StartAsync(3)];
        try
        {
            await Until.True(() => hosts.All(host => host.Store.Status.IsReady), "all are ready");
            await Task.WhenAll(Enumerable.Range(0, 100).Select(i => hosts[0].Store.PutAsync($"{i}", new string('v', 50_000)).AsTask()));
            for (int at = 0; at < hosts.Length; at++)
            {
                await hosts[at].DisposeAsync();
                TestHost host = hosts[at] = await StartAsync(at + 1);
                HealthCheckService checks = host.Services.GetRequiredService<HealthCheckService>();
                await Until.True(
                    async () => (await checks.CheckHealthAsync(check => check.Tags.Contains("ready"))).Status == HealthStatus.Healthy, "it is ready");
                Assert.Equal(101, host.Store.Status.Revision);
                Assert.Equal(Node.MemberKind.Voter, host.Store.Members.List()[at].Kind);
            }
        }
        finally
        {
            foreach (TestHost host in hosts)
                await host.DisposeAsync();
            folders.ForEach(folder => folder.Dispose());
        }

        async Task<TestHost> StartAsync(int member)
        {
            folders.Add(new TemporaryFolder());
            return await StartMemberAsync(folders[^1], member, members);
        }
    }

    [Fact]
    public async Task A_dead_replica_degrades_the_quorum_check_of_the_others_which_stay_ready()
    {
        string members = string.Join(',', FreePorts.Pick(3).Select((address, at) => $"{at + 1}={address}"));
        using TemporaryFolder one = new(), two = new(), three = new();
        await using TestHost first = await StartMemberAsync(one, 1, members);
        await using TestHost second = await StartMemberAsync(two, 2, members);
        await using (TestHost third = await StartMemberAsync(three, 3, members))
            await UntilReportsAsync(third, HealthStatus.Healthy, "has 3 voters and tolerates 1 more failure.");

        foreach (TestHost host in (TestHost[])[first, second])
            await UntilReportsAsync(host, HealthStatus.Degraded, "tolerates no more failures. Unreachable voters (member 3)");

        static Task UntilReportsAsync(TestHost host, HealthStatus status, string words) => Until.True(
            async () => await CheckAsync(host) is var report && report.Status == status
                && report.Entries["raftkv-quorum"].Description!.Contains(words, StringComparison.Ordinal),
            $"the checks are {status}");
    }

    private static async Task<TestHost> StartMemberAsync(TemporaryFolder folder, int member, string members)
    {
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:NodeId"] = $"{member}", ["RaftKv:Members"] = members, ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
            ["RaftKv:TickInterval"] = "00:00:00.05",
        };
        TestHost host = TestHost.Build(folder, settings, builder =>
        {
            builder.AddRaftKv();
            builder.Services.AddHealthChecks().AddRaftKv();
        });
        await host.Host.StartAsync(TestContext.Current.CancellationToken);
        return host;
    }

    private static Task<HealthReport> CheckAsync(TestHost host) =>
        host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(TestContext.Current.CancellationToken);
}
