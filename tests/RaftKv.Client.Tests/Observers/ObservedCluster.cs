using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Client.Tests.Observers;

/// <summary>Members in this process, with real sockets, files in memory and the test's loggers.</summary>
internal sealed class ObservedCluster(KeyValueStore[] stores) : IAsyncDisposable
{
    public KeyValueStore[] Stores => stores;

    /// <summary>Opens one member for each logger factory, and waits until all have the first write.</summary>
    public static async Task<ObservedCluster> OpenAsync(params ILoggerFactory[] loggers)
    {
        Dictionary<NodeId, EndPoint> members = loggers.Length == 1
            ? []
            : FreePorts.Pick(loggers.Length).Index().ToDictionary(static port => new NodeId(port.Index + 1), static EndPoint (port) => port.Item);
        KeyValueStore[] opened = await Task.WhenAll(loggers.Select(async (logger, index) => await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            Storage = new MemoryDirectory(),
            NodeId = new NodeId(index + 1),
            Members = members,
            Listen = (IPEndPoint?)members.GetValueOrDefault(new NodeId(index + 1)),
            TickInterval = TimeSpan.FromMilliseconds(20),
            RequestTimeout = Until.WaitLimit,
            LoggerFactory = logger,
        })));
        await opened[0].PutAsync("first", "");
        foreach (KeyValueStore store in opened)
            await store.ReadBarrierAsync();
        return new ObservedCluster(opened);
    }

    public Task TransferLeadershipAsync() => Until.True(
        async () =>
        {
            try
            {
                NodeId leader = await stores[0].WaitForLeaderAsync();
                return await stores[leader.Value - 1].TransferLeadershipAsync() != leader;
            }
            catch (RaftKvException failure)
                when (failure.Error is RaftKvError.NotLeader or RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Busy)
            {
                return false;
            }
        },
        "another member leads");

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(stores.Select(static async store => await store.DisposeAsync()));
        // This throws the fault of any member.
        await Task.WhenAll(stores.Select(static store => store.Completion));
    }
}
