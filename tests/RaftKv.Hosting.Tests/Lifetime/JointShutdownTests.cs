using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Three hosts that are told to stop together. Source: docs/internals/members.md, joint shutdown.</summary>
[Long]
public sealed class JointShutdownTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<TestHost> _hosts = [];

    private string Backups => Path.Combine(_folder.Path, "backups");

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task In_a_joint_shutdown_a_write_by_the_slowest_replica_reaches_the_last_backup(bool usesPeers, bool isLeaderSlow)
    {
        await StartAsync(usesPeers);
        TestHost slow = _hosts.First(host => (host.Store.Status.Leader == host.Store.Status.NodeId) == isLeaderSlow);
        SignalAll();

        await Task.WhenAll(_hosts.Where(host => host != slow).Select(host => StopAndWaitUntilItStaysAsync(host, CancellationToken.None)));
        PutResult last = await slow.Store.PutAsync("order", "accepted while draining");
        await slow.Host.StopAsync(CancellationToken.None);
        await Task.WhenAll(_hosts.Select(static host => host.Store.Completion)).WaitAsync(Until.WaitLimit);

        Assert.InRange(RestorePoint.Find(new RestoreOptions { Folder = Backups }).Revision, last.Revision, long.MaxValue);
    }

    [Fact]
    public async Task A_replica_stops_waiting_for_the_others_at_the_shutdown_timeout()
    {
        await StartAsync(usesPeers: false);
        SignalAll();
        using CancellationTokenSource timeout = new();
        await Task.WhenAll(_hosts[..2].Select(host => StopAndWaitUntilItStaysAsync(host, timeout.Token)));
        Assert.All(_hosts, static host => Assert.False(host.Store.Completion.IsCompleted));

        await timeout.CancelAsync();

        await Task.WhenAll(_hosts[..2].Select(static host => host.Store.Completion)).WaitAsync(Until.WaitLimit);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(static host => Task.Run(() => host.DisposeAsync().AsTask())));
        _folder.Dispose();
    }

    private static Task StopAndWaitUntilItStaysAsync(TestHost host, CancellationToken timeout)
    {
        Task stop = Task.Run(() => host.Host.StopAsync(timeout), CancellationToken.None);
        return Until.True(
            () => stop.IsCompleted || host.Log.Lines.Any(static line => line.Contains("stays in the quorum", StringComparison.Ordinal)),
            "the replica has stopped, or stays for another");
    }

    private void SignalAll() => _hosts.ForEach(static host => host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication());

    private async Task StartAsync(bool usesPeers)
    {
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(3);
        for (int id = 1; id <= 3; id++)
        {
            Dictionary<string, string?> settings = new()
            {
                ["RaftKv:DataDirectory"] = $"{id}",
                ["RaftKv:SharedSecret"] = HttpCluster.Secret,
                ["RaftKv:RequestTimeout"] = "00:00:20",
                ["RaftKv:LogSegmentBytes"] = "65536",
                ["RaftKv:Backup:Folder"] = Backups,
                ["RaftKv:Backup:Interval"] = "01:00:00",
                ["RaftKv:Listen"] = $"{addresses[id - 1]}",
            };
            if (usesPeers)
                settings["RaftKv:Peers"] = string.Join(',', addresses);
            else
                (settings["RaftKv:NodeId"], settings["RaftKv:Members"]) = ($"{id}", $"1={addresses[0]},2={addresses[1]},3={addresses[2]}");
            _hosts.Add(TestHost.Build(_folder, settings, static builder =>
            {
                builder.Services.Configure<HostOptions>(static host => host.ShutdownTimeout = TimeSpan.FromHours(1));
                builder.AddRaftKv();
            }));
        }

        await Task.WhenAll(_hosts.Select(static host => host.Host.StartAsync(TestContext.Current.CancellationToken)));
        await Until.True(() => _hosts.All(static host => host.Store.Status.NotReadyReason is null), "all are ready");
        await _hosts[0].Store.PutAsync("order", "first");
    }
}
