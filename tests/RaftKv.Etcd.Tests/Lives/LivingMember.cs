namespace RaftKv.Etcd.Tests.Lives;

/// <summary>A member's directory and flags, on which etcd or raftkv runs for a while.</summary>
internal sealed class LivingMember(string name, string folder) : IAsyncDisposable
{
    public string Name => name;

    public string PeerUrl { get; } = $"http://127.0.0.1:{TestServer.FreePort()}";

    public string DataDirectory { get; } = Path.Combine(folder, name);

    /// <summary>What runs on it; null while it is stopped.</summary>
    public TestServer? Server { get; private set; }

    /// <summary>The members that it is told at its first start, beside itself.</summary>
    public string[] Others { get; init; } = [];

    private string[] Flags =>
    [
        $"--name={name}", $"--data-dir={DataDirectory}", $"--listen-peer-urls={PeerUrl}", $"--initial-advertise-peer-urls={PeerUrl}",
        $"--initial-cluster={string.Join(',', [.. Others, $"{name}={PeerUrl}"])}",
        $"--initial-cluster-state={(Others.Length == 0 ? "new" : "existing")}", "--bcrypt-cost=4", "--strict-reconfig-check=false",
    ];

    /// <summary>Starts etcd, with a log so short that a follower who was away needs a snapshot.</summary>
    public async Task StartEtcdAsync(params string[] flags) => Server = await TestServer.StartEtcdAsync(
        Programs.Require("etcd"), [.. Flags, "--snapshot-count=20", "--experimental-snapshot-catchup-entries=5", .. flags]);

    public async Task StartRaftKvAsync() => Server = await TestServer.StartAsync(Flags);

    /// <summary>Stops it; etcd is killed.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Server is { } running)
            await running.DisposeAsync();
        Server = null;
    }
}
