using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Support;

/// <summary>Stores of three members or so in one simulated world, on one thread and in virtual time.</summary>
internal sealed class StoreWorld
{
    private static readonly MvccOptions _files = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 8192 };

    private readonly Dictionary<IRaftNode, KeyValueStore> _stores = [];
    private readonly KeyValueStoreOptions _options;

    public StoreWorld(
        ulong seed, long logBytesKeptMax = 1 << 28, KeyValueStoreOptions? options = null, int members = 3, int attestationTicks = 0, int format = 2,
        int voters = 0, int libraryFormat = 2, bool hasLogReserve = false)
    {
        _options = options ?? new KeyValueStoreOptions();
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = members,
            Voters = voters,
            AttestationTicks = attestationTicks,
            OpenMachine = (_, directory) => new KeyValueStateMachine(directory, _files, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, new LogFormat(libraryFormat, format)),
            ReleaseEntriesMin = 4,
            LogBytesKeptMax = logBytesKeptMax,
            HasLogReserve = hasLogReserve,
        });
        Cluster.RunUntil(() => Cluster.Nodes.All(node => Store(node) is not null && node.Requests!.Status.ActiveFormat.Machine == format));
    }

    public SimulatedCluster Cluster { get; }

    public double Seconds => Cluster.NowMicros / 1e6;

    /// <summary>The store of a member in its present run; whoever leads must have one, as in a process.</summary>
    public KeyValueStore Store(SimulatedNode node)
    {
        if (!_stores.TryGetValue(node.Requests!, out KeyValueStore? store))
            _stores.Add(node.Requests!, store = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, _options));
        return store;
    }

    /// <summary>Waits for another leader than the present one, which may be down, and gives it a store.</summary>
    public SimulatedNode NextLeader(SimulatedNode before)
    {
        Cluster.RunUntil(() => Cluster.Nodes.Any(node => node != before && node.Driver?.Role == Role.Leader));
        SimulatedNode leader = Cluster.Nodes.First(node => node != before && node.Driver?.Role == Role.Leader);
        _ = Store(leader);
        return leader;
    }

    /// <summary>Lets virtual time pass until a call has its answer.</summary>
    public T Run<T>(ValueTask<T> call)
    {
        Task<T> task = call.AsTask();
        Cluster.RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }

    /// <inheritdoc cref="Run{T}(ValueTask{T})"/>
    public void Complete(ValueTask call)
    {
        Task task = call.AsTask();
        Cluster.RunUntil(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    /// <summary>When a key is gone on a member.</summary>
    public double UntilGone(SimulatedNode node, string key)
    {
        Cluster.RunUntil(() =>
        {
            using MvccReadTransaction view = ((KeyValueStateMachine)node.Machine!).Store.BeginRead();
            return view.Get(System.Text.Encoding.UTF8.GetBytes(key)) is null;
        });
        return Seconds;
    }
}
