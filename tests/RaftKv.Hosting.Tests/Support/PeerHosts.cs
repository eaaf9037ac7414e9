using System.Net;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Replicas of one application that find each other through <c>Peers</c>.</summary>
internal sealed class PeerHosts(TestHost[] all, string peers) : IAsyncDisposable
{
    public TestHost[] All => all;

    public string Peers => peers;

    public static async Task<PeerHosts> StartAsync(TemporaryFolder folder, int count, long storeBytesMax = 0)
    {
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(count);
        string peers = string.Join(',', addresses);
        TestHost[] all = [.. addresses.Select(address => TestHost.Build(folder, Settings(address), static builder => builder.AddRaftKv()))];
        await Task.WhenAll(all.Select(static host => host.Host.StartAsync()));
        await Until.True(() => all.All(static host => host.Store.Status.IsReady), "all replicas are ready");
        return new PeerHosts(all, peers);

        Dictionary<string, string?> Settings(IPEndPoint address) => new()
        {
            ["RaftKv:DataDirectory"] = $"{address.Port}",
            ["RaftKv:Listen"] = $"{address}",
            ["RaftKv:Peers"] = peers,
            ["RaftKv:SharedSecret"] = HttpCluster.Secret,
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
            ["RaftKv:LogSegmentBytes"] = "1048576",
            ["RaftKv:StoreBytesMax"] = $"{storeBytesMax}",
        };
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(all.Select(static host => host.DisposeAsync().AsTask()));
}
