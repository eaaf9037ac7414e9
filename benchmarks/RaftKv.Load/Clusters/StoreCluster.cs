using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Load.Clusters;

/// <summary>Stores in this process, connected over loopback, each with its files on the disk.</summary>
internal sealed class StoreCluster : IAsyncDisposable
{
    private StoreCluster()
    {
    }

    public List<KeyValueStore> Stores { get; } = [];

    /// <summary>The one that led when all had started.</summary>
    public KeyValueStore Leader { get; private set; } = null!;

    public static async Task<StoreCluster> StartAsync(string directory, int members = 3, BackupOptions? backup = null, DelayedLinks? links = null)
    {
        Socket[] sockets = [.. Enumerable.Range(0, members).Select(_ => Loopback.Bind())];
        Dictionary<NodeId, EndPoint> addresses = sockets.Index().ToDictionary(
            socket => new NodeId(socket.Index + 1),
            socket => links?.RelayTo(((IPEndPoint)socket.Item.LocalEndPoint!).Port) ?? socket.Item.LocalEndPoint!);
        StoreCluster cluster = new();
        try
        {
            for (int location = 0; location < members; location++)
            {
                cluster.Stores.Add(await KeyValueStore.OpenAsync(new KeyValueStoreOptions
                {
                    DataDirectory = Path.Combine(directory, $"member{location + 1}"),
                    NodeId = new NodeId(location + 1),
                    ListenSocket = sockets[location],
                    Members = addresses,
                    Backup = backup,
                }));
            }
            NodeId leader = await cluster.Stores[0].WaitForLeaderAsync();
            cluster.Leader = cluster.Stores[(int)leader.Value - 1];
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (KeyValueStore store in Stores)
            await store.DisposeAsync();
    }
}
