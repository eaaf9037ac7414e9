using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>A simulated cluster with a store on each running member, for stories that call the stores directly.</summary>
internal sealed class StoreCluster
{
    private static readonly MvccOptions Files = new() { CacheBytes = 4 << 20, CheckpointBytes = 16 << 10 };

    private readonly Dictionary<IRaftNode, KeyValueStore> _stores = [];

    /// <param name="random">Decides the timing.</param>
    /// <param name="members">The number of initial members.</param>
    /// <param name="hasShortLogs">Whether members release their logs early, so that a new or returning member needs a snapshot.</param>
    public StoreCluster(SplittableRandom random, int members, bool hasShortLogs)
    {
        LogFormat newest = new(4, MachineFormat.Newest);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = members,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, Files, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, newest),
            ReleaseEntriesMin = hasShortLogs ? 1 : int.MaxValue,
            LogBytesKeptMax = hasShortLogs ? 1024 : int.MaxValue,
        });
        RunUntil(() => Cluster.Leader is not null && Cluster.Nodes.All(node => node.Requests!.Status.ActiveFormat == newest));
    }

    public SimulatedCluster Cluster { get; }

    public KeyValueStore StoreOf(SimulatedNode node)
    {
        IRaftNode requests = node.Requests!;
        if (!_stores.TryGetValue(requests, out KeyValueStore? store))
            _stores.Add(requests, store = KeyValueStore.Over(requests, (KeyValueStateMachine)node.Machine!, new() { TimeProvider = requests.Time }));
        return store;
    }

    /// <summary>Runs until a condition holds. Members that start meanwhile get their stores, as in a process.</summary>
    public void RunUntil(Func<bool> condition) => Cluster.RunUntil(() =>
    {
        foreach (SimulatedNode node in Cluster.Nodes)
        {
            if (node.IsWorking)
                StoreOf(node);
        }
        return condition();
    });

    public void Run(long micros)
    {
        bool hasPassed = false;
        Cluster.Events.ScheduleAfter(micros, () => hasPassed = true);
        RunUntil(() => hasPassed);
    }

    public T Await<T>(ValueTask<T> call)
    {
        Task<T> task = call.AsTaskInPlace();
        RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }
}
